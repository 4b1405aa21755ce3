"""Runs a program through fixed scenes and notes exit codes, JSON fields, log lines, routes and metrics.

Recorded releases name these steps, so steps may be added but never renamed or changed.
"""

import http.client
import json
import re
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from . import fields
from .lab import FIRST, SECOND, TIME_MAX, Lab, free_address, open_lab, wait

USAGE = 64
CANDIDATE = "/ZktoolsLocks/,hosts/other-lock--0000000000"
PAGES = "/ /plan /drift /tree /hosts /history /history/1 /activity /login /livez /readyz /metrics"
FORMS = "sync stop resume pause rollback unpin abort heal"
READS = "status plan drift hosts history history/1 tree znode?path=/shop blame?path=/shop search?q=shop activity"


def observe(program: Path) -> Iterator[str]:
    first = (files, deployments, inspection, refusals, interventions, recovery, health, stages, agent, daemon)
    for scene in (*first, adoption, review):
        with open_lab(program) as lab:
            yield from scene(lab)


def step(lab: Lab, situation: str, *lines: str) -> Iterator[str]:
    """Runs commands with `--json`. A release that lacks a command or a flag promises nothing about it."""
    for line in lines:
        ended = lab.run(f"{line} --json")
        if ended.returncode == USAGE and situation != "misused":
            continue
        name = f"`{line}` {situation}".strip()
        yield f"exit of {name}: {ended.returncode}"
        if line.startswith("sync"):
            yield from (f"log of {name}: {entry}" for entry in re.findall(r"(?m)^[A-Z]{4,8} .*", ended.stderr))
        if ended.stdout.startswith("{"):
            yield from (f"json of {name}: {field}" for field in fields.of_value(json.loads(ended.stdout)))


def files(lab: Lab) -> Iterator[str]:
    for name, text in {"good.zk": FIRST, "untidy.zk": "/a\n     n=1\n", "wrong.zk": "/a\n/a\n"}.items():
        (lab.home / name).write_text(text)
    yield from step(lab, "", "validate good.zk", "validate wrong.zk", "parse good.zk", "parse wrong.zk")
    yield from step(lab, "", "fmt --check untidy.zk", "fmt untidy.zk", "fmt --check wrong.zk")
    yield from step(lab, "", "explain", "explain TK0104", "explain exit 3", "config show", "config check")
    yield from step(lab, "", "token new ci --role viewer")
    yield from step(lab, "misused", "sync --nonsense")


def deployments(lab: Lab) -> Iterator[str]:
    yield from step(lab, "at first", "status", "history", "plan --check", "sync --dry-run", "sync")
    yield from step(lab, "in sync", "sync", "plan --exit-code", "diff --exit-code", "export --snapshot live.json")
    lab.commit(SECOND)
    lab.client().create("/shop/providers/web-1", ephemeral=True)
    yield from step(lab, "after a commit", "plan --against live.json", "plan --exit-code --out plan.json")
    yield from step(lab, "after a commit", "apply plan.json", "history", "history show 2")
    yield from step(lab, "again", "apply plan.json")
    yield from step(lab, "", "rollback 1 --dry-run", "rollback 1")
    yield from step(lab, "when pinned", "status", "sync", "unpin")
    lab.commit(SECOND.replace("/reports\n  hour = 4\n", ""))
    yield from step(lab, "with an orphan", "sync", "status", "sync --repair --prune-roots")


def inspection(lab: Lab) -> Iterator[str]:
    (lab.repository / "prod.zkx").write_text("/shop\n  threads = 8\n")
    lab.commit(FIRST)
    lab.output("sync")
    (lab.home / "more.zk").write_text("/more\n  n = 1\n")
    yield from step(lab, "", "blame /shop", "blame /shop threads", "get /shop", "get /shop threads", "get /nowhere")
    yield from step(lab, "", "tree /shop", "tree /shop --plain", "export /shop --plain", "resolve /shop/database")
    yield from step(lab, "", "doctor", "import more.zk --dry-run", "import more.zk", "blame /more")
    yield from step(lab, "", "set /shop colour=1", "ln /db /shop/store", "blame /shop colour")
    client = lab.client()
    client.create("/shop/extra")
    client.delete("/shop/cache")
    yield from step(lab, "with drift", "diff --exit-code", "status", "status --exit-code", "blame /shop/extra")
    yield from step(lab, "with drift", "sync --repair")


def refusals(lab: Lab) -> Iterator[str]:
    lab.output("sync")
    lab.commit(SECOND)
    client = lab.client()
    client.create("/hosts/web-1", b'{"version": "old", "error": "disk full"}', ephemeral=True)
    yield from step(lab, "with a lagging host", "sync", "plan", "status", "hosts", "monitor --cluster")
    client.delete("/hosts/web-1")
    client.create(CANDIDATE, b"another syncer", ephemeral=True)
    client.create(CANDIDATE[:-1] + "1", b"a third syncer", ephemeral=True)
    yield from step(lab, "when locked", "sync", "status", "lock show", f"lock break {CANDIDATE}")
    client.delete(CANDIDATE[:-1] + "1")
    lab.configure('[delete]\nprotect = ["/shop/cache"]')
    yield from step(lab, "with a protected znode", "sync")
    lab.configure()
    for number in range(150):
        client.create(f"/reports/{number}")
    yield from step(lab, "over the delete budget", "sync")
    client.set_acls("/shop", [client.get_acls("/shop")[0][0]._replace(perms=17)])
    yield from step(lab, "without permission", "plan --check")
    lab.commit("/shop\n/shop\n")
    yield from step(lab, "of a broken commit", "sync")
    yield from step(lab, "", "sync --branch nowhere")


def interventions(lab: Lab) -> Iterator[str]:
    lab.output("sync")
    lab.commit(SECOND)
    yield from step(lab, "", "stop --reason incident")
    yield from step(lab, "when stopped", "status", "sync", "resume")
    yield from step(lab, "", "pause")
    yield from step(lab, "when paused", "status", "resume")
    yield from step(lab, "", "pause --heal /shop --until 2h --reason repairs")
    yield from step(lab, "when healing is paused", "status")


def recovery(lab: Lab) -> Iterator[str]:
    if not lab.has("restore"):
        return
    lab.output("sync")
    lab.client().set("/reports", b'{"hour": 5}')
    lab.output("sync --repair")
    yield from step(lab, "with a backup", "history", "history show 2", "restore 2 --dry-run", "restore 2 --reason undo")
    yield from step(lab, "after a restore", "audit", "ls /shop", "acl audit")


def health(lab: Lab) -> Iterator[str]:
    if not lab.has("promote"):
        return
    timing = 'every = "1s"\nperiod = "1s"\nfailures = 1\non_failure = "rollback"'
    lab.configure(f'[health]\nrun = ["true"]\n{timing}')
    yield from step(lab, "when healthy", "sync --wait", "status")
    lab.commit(SECOND)
    lab.configure(f'[health]\nrun = ["false"]\n{timing}')
    yield from step(lab, "when unhealthy", "sync --wait", "status", "sync")


def stages(lab: Lab) -> Iterator[str]:
    if not lab.has("promote"):
        return
    stage = '[[stage]]\nname = "prod"\napprove = true'
    lab.configure(f'{stage}\n[clusters.a]\nstage = "prod"\nzookeeper = "{lab.address}"')
    commit = lab.git("rev-parse", "HEAD").strip()
    lab.variables["TREEKEEPER_ZOOKEEPER"] = ""
    yield from step(lab, "before an approval", "fleet", "plan --fleet", "sync --cluster a")
    yield from step(lab, "", f"approve prod {commit}", f"promote prod {commit} --reason hotfix")
    yield from step(lab, "after an approval", "sync --cluster a")


def agent(lab: Lab) -> Iterator[str]:
    if not lab.has("agent"):
        return
    address = free_address()
    lab.output("sync")
    lab.configure(
        f'[agent]\nhost = "web-1"\nrun_directory = "{lab.home}/run"\ndeploy = ["true"]\nmetrics = "{address}"'
    )
    yield from step(lab, "", "agent --check", "agent --dry-run")
    lab.start("agent")
    wait("the agent to deploy", lambda: lab.run("monitor").returncode == 0)
    wait("the deploy to be counted", lambda: "_total" in request(address, "GET", "/metrics")[1])
    yield from metrics("agent", request(address, "GET", "/metrics")[1])
    yield from step(lab, "with an agent", "monitor", "hosts", "status", "hosts drain web-1")


def daemon(lab: Lab) -> Iterator[str]:
    if not lab.has("serve"):
        return
    made = json.loads(lab.output("token new ops --role admin --json"))
    (lab.home / "tokens").write_text(made["line"] + "\n")
    lab.output("sync")
    lab.commit(SECOND)
    lab.configure('[[notify]]\ncommand = ["true"]')
    yield from step(lab, "", "serve --check")
    _, address = lab.listen("serve --tokens tokens --drift heal --poll 1s")

    def ask(method: str, path: str, body: str = "") -> tuple[int, str]:
        return request(address, method, path, made["token"], body)

    def call(method: str, path: str, body: str = "") -> Iterator[str]:
        status, text = ask(method, f"/api/v1/{path}", body)
        yield f"route {method} /api/v1/{path}: {status}"
        # What else a running daemon has to report depends on timing; its schemas list those fields.
        top = (field for field in fields.of_value(json.loads(text)) if field.count(".") == 1 and "[" not in field)
        yield from (f"json of {method} /api/v1/{path}: {field.split()[0]} present" for field in top)

    def counts(metric: str) -> None:
        wait(metric, lambda: metric in ask("GET", "/metrics")[1])

    # A metric with labels is listed only once it has a sample.
    counts("treekeeper_sync_total")
    lab.commit(FIRST)
    client, newest = lab.client(), lab.git("rev-parse", "HEAD").strip()
    wait("the daemon to deploy", lambda: newest in client.get("/hosts")[0].decode())
    counts("treekeeper_propagation_seconds")
    counts("treekeeper_notifications_total")
    wait("the daemon to compare the tree", lambda: '"in-sync"' in ask("GET", "/api/v1/status")[1])

    # A plan names a backup only while there is drift, so the heal must wait until that plan has been read.
    lab.output("pause")
    client.set("/db", b"{}")
    wait("the plan to show the drift", lambda: '"/db"' in ask("GET", "/api/v1/plan")[1])
    yield from call("GET", "plan")
    lab.output("resume")
    wait("the daemon to heal the tree", lambda: client.get("/db")[0] != b"{}")
    counts("treekeeper_heals_total")
    wait("the daemon to see the healed tree", lambda: '"in-sync"' in ask("GET", "/api/v1/status")[1])

    for path, methods in json.loads(ask("GET", "/api/v1/openapi.json")[1])["paths"].items():
        yield from (f"route {method.upper()} {path}: described" for method in methods)
    for path in [*PAGES.split(), *(f"/orders/{form}" for form in FORMS.split())]:
        yield f"route GET {path}: {ask('GET', path)[0]}"
    for path in ("/hooks/git", "/login", "/logout"):
        if ask("POST", path)[0] not in (404, 405):
            yield f"route POST {path}: answers"
    for path in READS.split():
        yield from call("GET", path)
    for path in ("stop", "resume"):
        yield from call("POST", path, "{}")
    lab.commit("/shop\n/shop\n")
    counts("treekeeper_blocked{")
    yield from metrics("serve", ask("GET", "/metrics")[1])


def adoption(lab: Lab) -> Iterator[str]:
    client = lab.client()
    for path in ("/till/size", "/mail/batch"):
        client.create(path, b"4", makepath=True)
    yield from step(lab, "", "init adopted --add /till", "init adopted --add /mail", "serve --retire")


def review(lab: Lab) -> Iterator[str]:
    lab.commit(SECOND)
    clone = replace(lab, home=lab.repository)
    yield from step(clone, "of a change", "plan --base HEAD~1 --check")
    lab.configure('[delete]\nprotect = ["/shop/cache"]')
    protecting = replace(clone, variables={"XDG_CONFIG_HOME": str(lab.home / ".config")})
    yield from step(protecting, "with a protected znode", "plan --base HEAD~1 --check")


def metrics(command: str, text: str) -> Iterator[str]:
    for name, kind in re.findall(r"(?m)^# TYPE (\S+) (\S+)", text):
        yield f"metric of {command}: {name} {kind}"
    for name, labels in re.findall(r"(?m)^(\w+)\{(.*)\}", text):
        yield from (f"metric of {command}: {name} label {label}" for label in re.findall(r'(\w+)="', labels))


def request(address: str, method: str, path: str, token: str = "", body: str = "") -> tuple[int, str]:
    connection = http.client.HTTPConnection(address, timeout=TIME_MAX)
    try:
        headers = {"Content-Type": "application/json"} | ({"Authorization": f"Bearer {token}"} if token else {})
        connection.request(method, path, body or None, headers)
        response = connection.getresponse()
        return response.status, response.read().decode()
    finally:
        connection.close()
