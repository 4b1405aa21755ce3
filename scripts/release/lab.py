"""One program with its own in-memory server, repository and home directory, all on this machine."""

import os
import re
import shlex
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from kazoo.client import KazooClient

# The longest that a command or a wait may take, in seconds.
TIME_MAX = 120

# The two commits. Names and values cover each way in which a release has told secrets from other values.
FIRST = """\
/shop : web
  threads = 2
  password = 'first-password'
  max_tokens = 5
  limits = {'rate': 10, 'api_key': 'first-key'}
  database -> /db
  /cache
    size = 64
  /banner
    string_value = 'Open all day'
  /providers
/db
  url = 'postgres://shop:first-word@db-1/shop'
/reports
  hour = 4
"""
SECOND = """\
/shop : web
  threads = 4
  password = 'second-password'
  max_tokens = 5
  limits = {'rate': 10, 'api_key': 'first-key'}
  database -> /db
  /banner
    string_value = 'Open all day'
  /providers
  /search
    shards = 3
/db
  url = 'postgres://shop:second-word@db-1/shop'
/reports
  hour = 4
"""


@dataclass
class Lab:
    """Runs commands in `home`, against the server at `address` and the repository in `home`."""

    program: Path
    home: Path
    stack: ExitStack
    address: str = ""
    variables: dict[str, str] = field(default_factory=dict)

    @property
    def repository(self) -> Path:
        return self.home / "repository"

    def environment(self) -> dict[str, str]:
        """Returns an environment that takes nothing but PATH from the machine; commit ids are reproducible in it."""
        fixed = {
            "PATH": os.environ["PATH"],
            "HOME": str(self.home),
            "USER": "ops",
            "LC_ALL": "C.UTF-8",
            "TREEKEEPER_ZOOKEEPER": self.address or "127.0.0.1:1",
            "GIT_CONFIG_NOSYSTEM": "1",
        }
        for role in ("AUTHOR", "COMMITTER"):
            fixed[f"GIT_{role}_NAME"] = "ops"
            fixed[f"GIT_{role}_EMAIL"] = "ops@example.com"
            fixed[f"GIT_{role}_DATE"] = "2026-01-02T03:04:05Z"
        return fixed | self.variables

    def git(self, *arguments: str) -> str:
        command = ["git", "-C", str(self.repository), *arguments]
        return subprocess.check_output(command, env=self.environment(), text=True, timeout=TIME_MAX)

    def commit(self, text: str) -> None:
        """Commits `text` as the tree file."""
        (self.repository / "shop.zk").write_text(text)
        self.git("add", "--all")
        self.git("commit", "--quiet", "--message", "Configure the shop")

    def configure(self, text: str = "") -> None:
        """Writes the user's configuration: `text`, and the repository."""
        file = self.home / ".config/treekeeper/treekeeper.toml"
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(f'{text}\n[git]\nurl = "{self.repository}"\n')

    def run(self, line: str, variables: dict[str, str] | None = None) -> subprocess.CompletedProcess[str]:
        """Runs a command, however it ends."""
        return subprocess.run(
            [self.program, *shlex.split(line)],
            cwd=self.home,
            env=self.environment() | (variables or {}),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=TIME_MAX,
            check=False,
        )

    def output(self, line: str, variables: dict[str, str] | None = None) -> str:
        """Runs a command that must succeed, and returns its standard output."""
        ended = self.run(line, variables)
        if ended.returncode != 0:
            raise RuntimeError(f"`{line}` exited with {ended.returncode}:\n{ended.stderr}")
        return ended.stdout

    def start(self, line: str) -> tuple[subprocess.Popen[bytes], Path]:
        """Starts a command that is killed when the lab closes, and returns it with the file that takes its output."""
        descriptor, name = tempfile.mkstemp(dir=self.home, suffix=".log")
        process = subprocess.Popen(
            [self.program, *shlex.split(line)],
            cwd=self.home,
            env=self.environment(),
            stdin=subprocess.DEVNULL,
            stdout=descriptor,
            stderr=descriptor,
        )
        os.close(descriptor)
        self.stack.callback(process.wait)
        self.stack.callback(process.kill)
        return process, Path(name)

    def listen(self, line: str) -> tuple[subprocess.Popen[bytes], str]:
        """Starts a server on a free port, and returns it with the address that it announces."""
        process, log = self.start(f"{line} --listen 127.0.0.1:0")
        announcement = re.compile(r" serves .*?(127\.0\.0\.1:\d+).*\n")
        wait(f"`{line}` to listen", lambda: process.poll() is not None or bool(announcement.search(log.read_text())))
        found = announcement.search(log.read_text())
        if found is None:
            raise RuntimeError(f"`{line}` ended:\n{log.read_text()}")
        return process, found[1]

    def client(self) -> KazooClient:
        """Returns another client's session on the server."""
        client = KazooClient(self.address, timeout=30)
        client.start(TIME_MAX)
        self.stack.callback(client.close)
        self.stack.callback(client.stop)
        return client


@contextmanager
def open_lab(program: Path) -> Iterator[Lab]:
    """Returns a lab with an empty server and the first commit."""
    with ExitStack() as stack:
        lab = Lab(program, Path(stack.enter_context(tempfile.TemporaryDirectory())), stack)
        lab.repository.mkdir()
        lab.git("init", "--quiet", "--initial-branch", "main")
        lab.commit(FIRST)
        lab.configure()
        _, lab.address = lab.listen("dev-server")
        yield lab


def wait(what: str, is_done: Callable[[], bool]) -> None:
    deadline = time.monotonic() + TIME_MAX
    while not is_done():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {TIME_MAX} s for {what}")
        time.sleep(0.02)
