"""python -m release PROGRAM DIRECTORY   writes each kind of data that PROGRAM stores into a new DIRECTORY"""

import sys
from pathlib import Path

from . import stored


def main(arguments: list[str]) -> None:
    if len(arguments) != 2:
        sys.exit(__doc__)
    program, record = (Path(argument).resolve() for argument in arguments)
    record.mkdir()
    stored.write(program, record)


main(sys.argv[1:])
