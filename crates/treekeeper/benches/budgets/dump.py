"""Prints a subtree whose paths are unknown, as fast as kazoo allows.

Usage: dump.py HOST:PORT[/chroot] ZNODE
"""

import sys

from kazoo.client import KazooClient
from upload import read_znodes


def main(connect: str, root: str) -> None:
    """Prints the path and the data of each znode."""
    client = KazooClient(hosts=connect)
    client.start()
    for path, data in sorted(read_znodes(client, root).items()):
        sys.stdout.buffer.write(path.encode() + b"\n" + data + b"\n")
    client.stop()


if __name__ == "__main__":
    main(*sys.argv[1:])
