"""Takes the cluster lock with kazoo, as those who know nothing of treekeeper do.

Usage: locker.py hold|compete zktools|kazoo HOST:PORT[/chroot]
hold: takes the lock once, prints `held` or `refused`, and releases it when standard input ends.
compete: takes it again and again until standard input ends, and writes to /legacy-STYLE while it holds it; then prints
how often it did.
The zktools lock is written from its description (docs/internals/protocol.md): zktools itself is Python 2.
"""

import random
import sys
import threading
import time
import uuid

from kazoo.client import KazooClient
from kazoo.exceptions import NodeExistsError, NoNodeError

ZKTOOLS = "/ZktoolsLocks/,hosts"
KAZOO = "/hosts-lock"


class ZktoolsLock:
    """The lock of zktools.locking.ZkLock(zk, ',hosts'), without waiting."""

    def __init__(self, client):
        self.client = client
        self.candidate = None
        if not client.exists(ZKTOOLS):
            create_if_absent(client, "/ZktoolsLocks", b"zktools ZLock dir")
            create_if_absent(client, ZKTOOLS, b"lock")

    def acquire(self):
        prefix = "%s/%s-lock--" % (ZKTOOLS, uuid.uuid4().hex)
        self.candidate = self.client.create(prefix, b"0", ephemeral=True, sequence=True)
        names = sorted(self.client.get_children(ZKTOOLS), key=lambda name: name.rsplit("-", 1)[-1])
        if names[0] == self.candidate.rsplit("/", 1)[1]:
            return True
        self.release()
        return False

    def release(self):
        try:
            self.client.delete(self.candidate)
        except NoNodeError:
            pass


class KazooLock:
    """kazoo's own recipe, without waiting."""

    def __init__(self, client):
        self.lock = client.Lock(KAZOO, uuid.uuid4().hex)

    def acquire(self):
        return self.lock.acquire(blocking=False)

    def release(self):
        self.lock.release()


LOCKS = {"zktools": ZktoolsLock, "kazoo": KazooLock}


def create_if_absent(client, path, data):
    try:
        client.create(path, data)
    except NodeExistsError:
        pass


def hold(client, style):
    lock = LOCKS[style](client)
    held = lock.acquire()
    print("held" if held else "refused", flush=True)
    sys.stdin.read()
    if held:
        lock.release()


def compete(client, style):
    node = "/legacy-" + style
    create_if_absent(client, node, b"0")
    over = threading.Event()
    threading.Thread(target=lambda: (sys.stdin.read(), over.set()), daemon=True).start()
    held = 0
    while not over.is_set():
        lock = LOCKS[style](client)
        if lock.acquire():
            held += 1
            for _ in range(3):
                client.set(node, b"%d" % held)
                over.wait(random.uniform(0, 0.02))
            lock.release()
        time.sleep(random.uniform(0.05, 0.4))
    print(held)


def main():
    work, style, connect = sys.argv[1:]
    client = KazooClient(hosts=connect)
    client.start()
    {"hold": hold, "compete": compete}[work](client, style)
    client.stop()
    client.close()


main()
