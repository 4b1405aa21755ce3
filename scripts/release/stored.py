"""Has a program write each kind of data that it stores, and copies the data into a directory."""

import base64
import json
import shutil
import socket
import threading
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

from kazoo.client import KazooClient
from kazoo.security import OPEN_ACL_UNSAFE, make_acl, make_digest_acl_credential

from .lab import SECOND, TIME_MAX, Lab, open_lab, wait

# The digest login of treekeeper in the scenes with ACLs, and that of a second replica.
LOGIN = "ops:ops-word"
OTHER_LOGIN = "standby:standby-word"


def write(program: Path, record: Path) -> None:
    (record / "znodes").mkdir()
    states = (synced, half_applied, stopped, pinned, paused, reasons, authors, moved, shared_root)
    safeguards = (backups, failed, promoted, acls, encrypted, hardened, owed, skipped, stored_stop)
    losses = (deleted_acl, reindex)
    processes = (services, remembered, remembered_stop, holding)
    for scene in (*states, *safeguards, *losses, *processes):
        with open_lab(program) as lab:
            lab.output("sync")
            lab.commit(SECOND)
            scene(lab, record)


def synced(lab: Lab, record: Path) -> None:
    """The first commit is deployed; a snapshot, a plan of the second commit and a configuration go with it."""
    lab.output("export --snapshot snapshot.json")
    lab.output("plan --out plan.json")
    for name in ("snapshot.json", "plan.json"):
        shutil.copyfile(lab.home / name, record / name)
    dump(lab, record, "synced")
    (record / "repository.txt").write_text(lab.git("fast-export", "main"))
    rows = json.loads(lab.output("config show --json"))["values"]
    defaults = (row for row in rows if row["source"]["kind"] == "default" and row["value"] is not None)
    lines = (f"{row['key']} = {json.dumps(row['value'])}\n" for row in defaults)
    (record / "configuration.toml").write_text("".join(line for line in lines if is_accepted_alone(lab, line)))


def is_accepted_alone(lab: Lab, line: str) -> bool:
    """Returns whether a line is a valid configuration; some keys may be set only together with others."""
    (lab.home / "line.toml").write_text(line)
    return lab.run(f"plan --config line.toml --url {lab.repository}").returncode == 0


def half_applied(lab: Lab, record: Path) -> None:
    """A sync of the second commit is killed after its first batch."""
    lab.configure("[limits]\ntransaction_operations = 6\nbatch_bytes = 700")
    client = lab.client()

    def has_begun() -> bool:
        state = json.loads(client.get("/treekeeper/state")[0])
        return bool(state["phase"] == "applying" and state["step"] > 0)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(TIME_MAX)
        sync, _ = lab.start(f"sync --zookeeper 127.0.0.1:{listener.getsockname()[1]}")
        host, port = lab.address.split(":")
        with listener.accept()[0] as near, socket.create_connection((host, int(port))) as far:
            replied = threading.Semaphore(0)
            threading.Thread(target=relay_replies, args=(far, near, replied), daemon=True).start()
            # One request at a time, so that the state is known before the next batch is let through.
            while not has_begun():
                far.sendall(read_frame(near))
                replied.acquire(timeout=TIME_MAX)
            sync.kill()
    dump(lab, record, "half-applied")


def stopped(lab: Lab, record: Path) -> None:
    lab.output("stop --reason incident")
    dump(lab, record, "stopped")


def pinned(lab: Lab, record: Path) -> None:
    lab.output("sync")
    lab.output("rollback 1")
    dump(lab, record, "pinned")


def paused(lab: Lab, record: Path) -> None:
    lab.output("pause")
    dump(lab, record, "paused")


def services(lab: Lab, record: Path) -> None:
    """A daemon has deployed the second commit and could not say so; an agent runs it; healing is paused below /db."""
    made = json.loads(lab.output("token new ops --role operator --json"))
    (record / "tokens").write_text(made["line"] + "\n")
    (record / "tokens.bearer").write_text(made["token"] + "\n")
    lab.configure(
        '[[notify]]\nname = "pager"\ncommand = ["false"]\nevents = ["synced"]\n'
        f'[agent]\nhost = "web-1"\nrole = "web"\nrun_directory = "{lab.home}/run"\ndeploy = ["echo", "deployed"]'
    )
    client = lab.client()
    lab.output("pause --heal /db --until 2100-01-01T00:00:00Z --reason repairs")
    daemon, _ = lab.listen("serve --sync manual")
    wait("the outbox", lambda: client.exists("/treekeeper/outbox") is not None)
    lab.output("sync")
    wait("a notification", lambda: b"pager" in client.get("/treekeeper/outbox")[0])
    daemon.terminate()
    daemon.wait(TIME_MAX)
    lab.output("agent --once")
    shutil.copytree(lab.home / "run", record / "run-directory")
    dump(lab, record, "services")


def backups(lab: Lab, record: Path) -> None:
    """A repair (3) has backed up drift, an edit (4) and a partial restore (5) follow, and a stop has been lifted."""
    lab.output("sync")
    client = lab.client()
    client.set("/db", b'{"url": "postgres://db-2/shop"}')
    client.set("/reports", b'{"hour": 5}')
    client.create("/shop/extra", b"written by hand")
    lab.output("sync --repair")
    lab.output("set /shop/search shards=9")
    lab.output("restore 3 /reports --reason undo")
    lab.output("stop --reason incident")
    lab.output("resume")
    dump(lab, record, "backups")


def failed(lab: Lab, record: Path) -> None:
    """The second commit has failed its health check, and the cluster was rolled back to the first."""
    lab.configure('[health]\nrun = ["false"]\nevery = "1s"\nperiod = "1s"\nfailures = 1\non_failure = "rollback"')
    expect_exit(lab, "sync --wait", 9)
    dump(lab, record, "failed")


def promoted(lab: Lab, record: Path) -> None:
    """The second commit has passed the stage dev, and is approved for the stage prod, which still has the first."""
    prod = replace(lab, address=lab.listen("dev-server")[1])
    prod.output(f"sync --revision {lab.git('rev-parse', 'main~1').strip()}")
    lab.configure(
        '[health]\nrun = ["true"]\nevery = "1s"\nperiod = "1s"\n'
        '[[stage]]\nname = "dev"\n[[stage]]\nname = "prod"\napprove = true\n'
        f'[clusters.dev-1]\nstage = "dev"\nzookeeper = "{lab.address}"\n'
        f'[clusters.prod-1]\nstage = "prod"\nzookeeper = "{prod.address}"'
    )
    lab.variables["TREEKEEPER_ZOOKEEPER"] = ""
    lab.output("sync --cluster dev-1 --wait")
    lab.output(f"approve prod {lab.git('rev-parse', 'main').strip()}")
    dump(lab, record, "promoted-dev")
    dump(prod, record, "promoted-prod")


def acls(lab: Lab, record: Path) -> None:
    """A third commit has closed /db to all but two identities of treekeeper (3); the backup has the open ACL."""
    lab.output("sync")
    identities = [f"digest:{make_digest_acl_credential(*login.split(':'))}" for login in (LOGIN, OTHER_LOGIN)]
    settings = f'[acl]\nmode = "enforce"\nprincipals.self = {json.dumps(identities)}'
    deploy_with_login(lab, settings, '[[acl.rule]]\npaths = ["/db"]\ngrant = { self = "cdrwa" }\n')
    (record / "repository-acls.txt").write_text(lab.git("fast-export", "main"))
    dump(lab, record, "acls")


def encrypted(lab: Lab, record: Path) -> None:
    """A third commit has written a decrypted file to /greeting, whose name and text do not look secret.

    Base64 stands in for a cipher, so that the record needs no key.
    """
    lab.output("sync")
    (lab.repository / "greeting.b64").write_bytes(base64.b64encode(b"open sesame"))
    deploy_with_login(
        lab,
        '[decrypt.base64]\nrun = ["base64", "-d"]\npaths = ["/greeting"]',
        '[[mount]]\nat = "/greeting"\nfrom = "greeting.b64"\nlayout = "files"\n'
        '[[encrypted]]\nfiles = ["*.b64"]\nwith = "base64"\n'
        '[[acl.rule]]\npaths = ["/greeting"]\ngrant = { self = "cdrwa" }\n',
    )
    (record / "repository-encrypted.txt").write_text(lab.git("fast-export", "main"))
    dump(lab, record, "encrypted")


def change_configset(lab: Lab, replica_states: list[str]) -> None:
    """Deploys a third commit with the configset of a collection, and commits a change of it."""
    client = lab.client()
    node = "127.0.0.1:8983_solr"
    replicas = {
        str(number): {"core": f"shop_shard1_replica_n{number}", "node_name": node, "state": replica_state}
        for number, replica_state in enumerate(replica_states, 1)
    }
    state = {"shop": {"configName": "shop", "shards": {"shard1": {"replicas": replicas}}}}
    client.create(f"/live_nodes/{node}", makepath=True)
    client.create("/collections/shop/state.json", json.dumps(state).encode(), makepath=True)

    mount = '[[mount]]\nat = "/configs"\nfrom = "configs"\nlayout = "files"\n'
    (lab.repository / "treekeeper.toml").write_text(mount)
    solrconfig = lab.repository / "configs/shop/solrconfig.xml"
    solrconfig.parent.mkdir(parents=True)
    solrconfig.write_text("<config/>")
    lab.commit(SECOND)
    lab.output("sync")

    solrconfig.write_text("<config></config>")
    lab.commit(SECOND)


def owed(lab: Lab, record: Path) -> None:
    """A fourth commit has changed a configset while Solr was down, and an optional command has failed after it."""
    change_configset(lab, ["active"])
    lab.configure('[solr]\nurl = "http://127.0.0.1:1/solr"\n[[after_sync]]\npaths = ["/configs/**"]\nrun = ["false"]')
    expect_exit(lab, "sync", 8)
    (record / "repository-owed.txt").write_text(lab.git("fast-export", "main"))
    dump(lab, record, "owed")


def reindex(lab: Lab, record: Path) -> None:
    """A fifth commit has changed the type of a field while Solr was down."""
    change_configset(lab, ["active"])
    schema = lab.repository / "configs/shop/managed-schema.xml"

    def commit_price(kind: str) -> None:
        field = '<field name="price" type="price"/>'
        schema.write_text(f'<schema version="1.6"><fieldType name="price" class="solr.{kind}"/>{field}</schema>')
        lab.commit(SECOND)

    commit_price("IntPointField")
    lab.output("sync")
    commit_price("StrField")
    lab.configure('[solr]\nurl = "http://127.0.0.1:1/solr"')
    expect_exit(lab, "sync --allow-reindex shop", 8)
    (record / "repository-reindex.txt").write_text(lab.git("fast-export", "main"))
    dump(lab, record, "reindex")


def deleted_acl(lab: Lab, record: Path) -> None:
    """The second commit has deleted /shop/cache, which had an ACL of its own."""
    lab.client().set_acls("/shop/cache", [make_acl("world", "anyone", read=True, write=True, admin=True)])
    lab.output("sync")
    dump(lab, record, "deleted-acl")


def hardened(lab: Lab, record: Path) -> None:
    """The first commit is deployed, and only LOGIN, as the syncer, and OTHER_LOGIN, as an agent, have access."""
    agent = f"digest:{make_digest_acl_credential(*OTHER_LOGIN.split(':'))}"
    principals = f'[acl.principals]\nhosts = "{agent}"\n[acl.hardening]\nagents = ["hosts"]'
    lab.configure(f'{principals}\n[auth]\ndigest = {{ env = "LOGIN" }}')
    lab.output("acl harden --apply", {"LOGIN": LOGIN})
    dump(lab, record, "hardened")


def stored_stop(lab: Lab, record: Path) -> None:
    """The cluster `up` is stopped, and stores the stop that the cluster `down` has missed."""
    lab.configure(f'[clusters.up]\nzookeeper = "{lab.address}"\n[clusters.down]\nzookeeper = "127.0.0.1:1"')
    lab.variables["TREEKEEPER_ZOOKEEPER"] = ""
    expect_exit(lab, "stop --all --reason incident", 1)
    dump(lab, record, "stored-stop")


def moved(lab: Lab, record: Path) -> None:
    """A third commit, on the branch `release`, has moved the files to the directory `trees`."""
    lab.output("sync")
    lab.git("checkout", "--quiet", "-b", "release")
    (lab.repository / "trees").mkdir()
    lab.git("mv", "shop.zk", "trees")
    lab.git("commit", "--quiet", "--message", "Move the files")
    lab.output("sync --branch release --path trees --adopt")
    (record / "repository-moved.txt").write_text(lab.git("fast-export", "main", "release"))
    dump(lab, record, "moved")


class ReloadingSolr(BaseHTTPRequestHandler):
    """A Solr node on which every request succeeds."""

    def do_GET(self) -> None:
        header = {"responseHeader": {"status": 0}}
        body = json.dumps({**header, "success": {"127.0.0.1:8983_solr": header}, "initFailures": {}}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def skipped(lab: Lab, record: Path) -> None:
    """The commits of `owed` are deployed, and the reload has skipped a replica that was down."""
    change_configset(lab, ["active", "down"])
    with HTTPServer(("127.0.0.1", 0), ReloadingSolr) as solr:
        threading.Thread(target=solr.serve_forever, daemon=True).start()
        lab.configure(f'[solr]\nurl = "http://127.0.0.1:{solr.server_port}/solr"')
        lab.output("sync")
        solr.shutdown()
    dump(lab, record, "skipped")


def remembered(lab: Lab, record: Path) -> None:
    """A daemon has seen a pin, and has stored it beside its mirror; CLUSTER stands for the connection string."""
    lab.output("sync")
    lab.output("rollback 1")
    lab.listen("serve --tree-directory mirror")
    file = lab.home / "mirror.seen.daemon.json"
    wait("the daemon's file", file.exists)
    (record / file.name).write_text(file.read_text().replace(lab.address, "CLUSTER"))


def remembered_stop(lab: Lab, record: Path) -> None:
    """A daemon has seen the second commit and a stop. `before-stop` is an older copy of its cluster."""
    dump(lab, record, "before-stop")
    lab.output("sync")
    lab.output("stop --reason incident")
    lab.listen("serve --tree-directory mirror")
    file = lab.home / "mirror.seen.daemon.json"
    wait("the daemon's file", file.exists)
    (record / "stopped.seen.daemon.json").write_text(file.read_text().replace(lab.address, "CLUSTER"))


def holding(lab: Lab, record: Path) -> None:
    """An agent runs the second commit, and holds it although /hosts names the first; CREATED is the ctime of /hosts.

    The in-memory server cannot be restored, so the agent is told that it has seen a later write of /hosts.
    """
    lab.configure(f'[agent]\nhost = "web-1"\nrun_directory = "{lab.home}/run"\ndeploy = ["true"]')
    lab.output("sync")
    lab.output("agent --once")

    file = lab.home / "run/hosts_seen"
    seen = json.loads(file.read_text())
    later = {"data_version": 100, "at_ms": 4_102_444_800_000}
    file.write_text(json.dumps(seen | {"last": later, "floor": later}))
    lab.output("rollback 1")
    lab.run("agent --once")

    file.write_text(file.read_text().replace(str(seen["created_ms"]), "CREATED"))
    shutil.copytree(lab.home / "run", record / "holding-run-directory")
    dump(lab, record, "holding")


def reasons(lab: Lab, record: Path) -> None:
    """A pin, a pause of the hosts and a pause of automatic syncs each have a reason."""
    lab.output("sync")
    lab.output("rollback 1 --reason 'checkout errors'")
    lab.output("pause --reason 'kernel upgrade'")
    lab.output("pause --sync --until 2100-01-01T00:00:00Z --reason 'database migration'")
    dump(lab, record, "reasons")


def authors(lab: Lab, record: Path) -> None:
    """Two authors have paused automatic syncs, and the second one for a shorter time."""
    for author, year in (("ann@ci", 2101), ("bob@ci", 2100)):
        lab.output(f"pause --sync --until {year}-01-01T00:00:00Z", {"TREEKEEPER_ACTOR": author})
    dump(lab, record, "authors")


def shared_root(lab: Lab, record: Path) -> None:
    """A rollback to the third commit has brought the file of /config/fax back, beside another client's znode."""
    (lab.repository / "treekeeper.toml").write_text('[[mount]]\nat = "/config"\nfrom = "spring"\nlayout = "leaves"\n')
    (lab.repository / "spring").mkdir()
    for name in ("fax", "mail"):
        (lab.repository / f"spring/{name}.yml").write_text("port: 2\n")
    lab.commit(SECOND)
    lab.output("sync")

    (lab.repository / "spring/fax.yml").unlink()
    lab.commit(SECOND)
    lab.output("sync")

    lab.client().create("/config/fax/kafka", b"9", makepath=True)
    lab.output("rollback 1")
    (record / "repository-shared.txt").write_text(lab.git("fast-export", "main"))
    dump(lab, record, "shared")


def expect_exit(lab: Lab, line: str, code: int) -> None:
    ended = lab.run(line)
    if ended.returncode != code:
        raise RuntimeError(f"`{line}` exited with {ended.returncode}:\n{ended.stderr}")


def deploy_with_login(lab: Lab, settings: str, repository_file: str) -> None:
    """Commits a repository file, and syncs it as LOGIN with `settings` in the machine configuration."""
    (lab.repository / "treekeeper.toml").write_text(repository_file)
    lab.commit(SECOND)
    lab.configure(f'{settings}\n[auth]\ndigest = {{ env = "LOGIN" }}')
    lab.output("sync", {"LOGIN": LOGIN})


def dump(lab: Lab, record: Path, name: str) -> None:
    """Writes every persistent znode, parents first, with the parts of its stat that treekeeper's data refer to.

    An ACL is written only if it is not the open one.
    """
    client = lab.client()
    client.add_auth("digest", LOGIN)
    lines = [json.dumps(znode) for znode in znodes(client, "")]
    (record / "znodes" / f"{name}.json").write_text("[\n" + ",\n".join(lines) + "\n]\n")


def znodes(client: KazooClient, parent: str) -> list[dict[str, object]]:
    found: list[dict[str, object]] = []
    for path in sorted(f"{parent}/{name}" for name in client.get_children(parent or "/")):
        data, stat = client.get(path)
        if path != "/zookeeper" and not stat.ephemeralOwner:
            found.append({"path": path, "czxid": stat.czxid, "version": stat.version, "data": (data or b"").decode()})
            acl, _ = client.get_acls(path)
            if acl != OPEN_ACL_UNSAFE:
                found[-1]["acl"] = [[entry.id.scheme, entry.id.id, entry.perms] for entry in acl]
            found += znodes(client, path)
    return found


def read_frame(connection: socket.socket) -> bytes:
    length = connection.recv(4, socket.MSG_WAITALL)
    if len(length) < 4:
        raise ConnectionError("the connection was closed")
    return length + connection.recv(int.from_bytes(length, "big"), socket.MSG_WAITALL)


def relay_replies(server: socket.socket, client: socket.socket, replied: threading.Semaphore) -> None:
    try:
        while True:
            client.sendall(read_frame(server))
            replied.release()
    except OSError:
        replied.release()
