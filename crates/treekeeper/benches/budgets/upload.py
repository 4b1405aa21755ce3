"""Makes a znode equal to a directory, as fast as kazoo allows.

Usage: upload.py HOST:PORT[/chroot] ZNODE DIRECTORY
All reads of a level are in flight at once, only what differs is written, and writes are batched into transactions.
"""

import os
import sys

from kazoo.client import KazooClient

BATCH_BYTES = 512 * 1024


def read_directory(root: str, directory: str) -> dict[str, bytes]:
    """Returns the data of each znode, parents first."""
    wanted = {}
    for path, _, names in os.walk(directory):
        parent = root + path[len(directory) :]
        wanted[parent] = b""
        for name in names:
            with open(os.path.join(path, name), "rb") as file:
                wanted[f"{parent}/{name}"] = file.read()
    return wanted


def read_znodes(client: KazooClient, root: str) -> dict[str, bytes]:
    """Returns the data of each znode, parents first."""
    live = {}
    level = [root] if client.exists(root) else []
    while level:
        listings = []
        for path, read in [(path, client.get_async(path)) for path in level]:
            data, stat = read.get()
            live[path] = data or b""
            if stat.numChildren:
                listings.append((path, client.get_children_async(path)))
        level = [f"{path}/{name}" for path, names in listings for name in names.get()]
    return live


def main(connect: str, root: str, directory: str) -> None:
    """Uploads the directory."""
    wanted = read_directory(root, directory)
    client = KazooClient(hosts=connect)
    client.start()
    live = read_znodes(client, root)
    changes: list[tuple[str, bytes | None]] = [item for item in wanted.items() if live.get(item[0]) != item[1]]
    changes += [(path, None) for path in reversed(live) if path not in wanted]
    sent, batch, size = [], client.transaction(), 0
    for path, data in changes:
        if data is None:
            batch.delete(path)
        elif path in live:
            batch.set_data(path, data)
        else:
            batch.create(path, data)
        size += len(path) + len(data or b"") + 64
        if size > BATCH_BYTES:
            sent.append(batch.commit_async())
            batch, size = client.transaction(), 0
    if size:
        sent.append(batch.commit_async())
    for results in sent:
        for result in results.get():
            if isinstance(result, Exception):
                raise result
    client.stop()


if __name__ == "__main__":
    main(*sys.argv[1:])
