"""The command line of this package.

python -m release interface PROGRAM SOURCE          prints the interface of PROGRAM, built from the checkout SOURCE
python -m release record PROGRAM SOURCE DIRECTORY   writes that interface and sample data into a new DIRECTORY
"""

import sys
from pathlib import Path

from . import interface, stored


def main(arguments: list[str]) -> None:
    match arguments:
        case ["interface", program, source]:
            sys.stdout.write(interface.describe(Path(program).resolve(), Path(source)))
        case ["record", program, source, directory]:
            record = Path(directory).resolve()
            record.mkdir()
            (record / "interface.txt").write_text(interface.describe(Path(program).resolve(), Path(source)))
            stored.write(Path(program).resolve(), record)
        case _:
            sys.exit(__doc__)


main(sys.argv[1:])
