"""Starts real nodes on this machine, for all Python scripts that try or measure them.

Everything listens on loopback, is ended by its id, and is waited for only so long. A node that is
built already can be named with STEMEDB.
"""

import contextlib
import http.client
import itertools
import json
import os
import random
import re
import signal
import socket
import ssl
import subprocess
import sys
import threading
import time
import urllib.parse
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
HOST = "127.0.0.1"
# Below those that Linux hands out, so that no socket takes the port of a node that is down.
PORTS = range(20_000, 32_000)
PATIENCE_S = 90  # the longest that anything may take unless it is told otherwise
ANSWER_S_MAX = 20  # a client that waits for longer gives up
UPLOAD = "/v1/records"  # takes many claims, a line each
WORKERS = 16  # requests that one client has under way at most
# what all requests from here send to say who they are of; nodes without keys pass over it
ACCESS = {}
AUTHORITY = []  # the certificate that nodes are known by, if they speak TLS to clients
FJALL = {"STEMEDB_INDEX_ENGINE": "fjall"}  # the setting for a node with its index in fjall


class Unheld(Exception):
    """What a trial requires and does not find."""


class Processes:
    """Everything that was started. It is ended at the end, each by its id."""

    def __init__(self, work):
        self.work = work
        self.running = {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self.running.values():
            process.terminate()
        for process in self.running.values():
            try:
                process.wait(15)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()

    def start(self, name, command, settings=None):
        """Starts a program that writes what it says to a file of its name."""
        with open(self.work / f"{name}.log", "a") as log:
            self.running[name] = subprocess.Popen(
                [str(word) for word in command],
                env=environment(settings),
                cwd=self.work,
                stdout=log,
                stderr=log,
            )

    def end(self, name, how):
        process = self.running.pop(name)
        process.send_signal(how)
        return process.wait(PATIENCE_S)

    def check(self):
        """Fails if one has ended by itself."""
        for name, process in self.running.items():
            if process.poll() is not None:
                said = (self.work / f"{name}.log").read_text().splitlines()[-15:]
                fail(f"{name} ended with {process.returncode}: " + "\n".join(said))


class Cluster:
    """Nodes, each a process with ports and files of its own. Nothing is started yet."""

    def __init__(self, program, processes, size, name="node", more=None):
        """`more` are settings that all have besides those that make them a cluster."""
        self.program = program
        self.processes = processes
        self.name = name
        self.more = dict(more or {})
        self.ports = [node_ports() for _ in range(size)]
        self.own = {}  # settings that one node has besides, by its number
        self.key = processes.work / "cluster.key"
        if not self.key.exists():
            run(self.program, "keygen", "--cluster", "--out", self.key)

    def found(self):
        """Starts all of them, which found a cluster together."""
        self.more |= {"STEMEDB_BOOTSTRAP_EXPECT": str(len(self.ports))}
        self.start_all()
        self.rest()

    def close(self, node=0):
        """Makes the first access key on the machine of a node. From then on everything here
        sends it."""
        return close(self.program, self.folder(node), self.ports[node]["ADMIN"])

    def speak_tls(self):
        """Has all nodes speak HTTPS, from their next start on. Returns their certificate, which
        names `stemedb`, too."""
        certificate, key = make_certificate(self.processes.work, "nodes", f"IP:{HOST},DNS:stemedb")
        self.more |= {
            "STEMEDB_HTTP_TLS_CERT_FILE": str(certificate),
            "STEMEDB_HTTP_TLS_KEY_FILE": str(key),
        }
        AUTHORITY[:] = [certificate]
        return certificate

    def name_of(self, node):
        """The name of a node's process, folder and log."""
        return f"{self.name}-{node + 1}"

    def folder(self, node):
        return self.processes.work / self.name_of(node)

    def upstreams(self):
        """Where a load balancer reaches each node: host and port."""
        return [(HOST, ports["BIND"]) for ports in self.ports]

    def pid(self, node):
        return self.processes.running[self.name_of(node)].pid

    def settings(self, node):
        return (
            addresses(self.ports[node])
            | self.more
            | {
                "STEMEDB_DATA_DIR": str(self.folder(node)),
                "STEMEDB_SEEDS": ",".join(f"{HOST}:{ports['GOSSIP']}" for ports in self.ports),
                "STEMEDB_CLUSTER_KEY_FILE": str(self.key),
            }
            | self.own.get(node, {})
        )

    def command(self, node):
        """The command line that runs a node."""
        return [self.program, "serve"]

    def start(self, node):
        self.processes.start(self.name_of(node), self.command(node), self.settings(node))

    def start_all(self):
        for node in range(len(self.ports)):
            self.start(node)

    def stop(self, node):
        status = self.processes.end(self.name_of(node), signal.SIGTERM)
        if status != 0:
            fail(f"node {node + 1} ended with {status}")

    def kill(self, node):
        self.processes.end(self.name_of(node), signal.SIGKILL)

    def kill_all(self):
        """Kills all nodes at once: none ends before the last was told."""
        names = [self.name_of(node) for node in range(len(self.ports))]
        for name in names:
            self.processes.running[name].kill()
        for name in names:
            self.processes.running.pop(name).wait(PATIENCE_S)

    def rest(self, patience_s=PATIENCE_S):
        """Waits until each node was seen ready, with all others, and without hints. Returns how
        many seconds that took.

        One after the other: while clients write, a busy machine is late with a copy now and then,
        and a new hint is made.
        """
        return sum(
            until(f"node {node + 1} rests", lambda: self.unrest(node), self.processes, patience_s)
            for node in range(len(self.ports))
        )

    def unrest(self, node):
        """What a node lacks; nothing if all is well."""
        if not self.is_ready(node):
            return "it is not ready"
        cluster = self.status(node)["cluster"]
        return (
            None
            if cluster["nodes_up"] == len(self.ports) and cluster["hints_pending"] == 0
            else cluster
        )

    def is_ready(self, node):
        return not self.why_not_ready(node)

    def why_not_ready(self, node):
        return why_not_ready(self.ports[node]["BIND"])

    def subjects(self, node):
        """The subjects of the records that a node keeps, by its export."""
        # Damage is skipped: that of a healed record is reported until its segment is compacted.
        status, records = get(self.ports[node]["BIND"], "/v1/records?damaged=skip", PATIENCE_S)
        if status != 200:
            said = records[:300].decode(errors="replace")
            raise Unheld(f"node {node + 1} exports nothing: {status} {said}")
        return {json.loads(record).get("subject") for record in records.splitlines()}

    def status(self, node):
        return self.ask(node, "/v1/admin/status")

    def ask(self, node, path):
        """What the admin listener of a node says; a busy one is asked again."""
        for _ in range(5):
            status, said = get(self.ports[node]["ADMIN"], path)
            if status == 200:
                return json.loads(said)
            time.sleep(0.5)
        fail(f"{path} of node {node + 1}: {status} {said[:300].decode(errors='replace')}")

    def leader(self):
        """The number of the node that leads the control plane."""
        statuses = [self.status(node) for node in range(len(self.ports))]
        leads = [status["node_id"] == status["cluster"]["leader"] for status in statuses]
        return leads.index(True) if True in leads else 0


def start_alone(
    program: Path,
    processes: Processes,
    name: str,
    more: dict[str, str] | None = None,
    waits: bool = True,
) -> dict[str, int]:
    """Starts a node by itself, in a folder of its name, and waits until it is ready. Returns its
    ports."""
    ports = node_ports()
    settings = addresses(ports) | {"STEMEDB_DATA_DIR": str(processes.work / name)}
    processes.start(name, [program, "serve"], settings | (more or {}))
    if waits:
        until(f"{name} is ready", lambda: why_not_ready(ports["BIND"]), processes)
    return ports


def node_ports():
    """A free port for each listener of a node."""
    return dict(zip(("BIND", "ADMIN", "RPC", "GOSSIP"), free_ports(4)))


def addresses(ports):
    """The settings that have a node listen on these ports."""
    return {f"STEMEDB_{listener}_ADDR": f"{HOST}:{port}" for listener, port in ports.items()}


def why_not_ready(port):
    """What a node says that is not ready, or does not answer; nothing of one that is."""
    status, said = get(port, "/v1/ready")
    return "" if status == 200 else said.decode(errors="replace") or "no answer"


def close(program, data_dir, admin):
    """Makes the first access key of a cluster, and returns it."""
    ACCESS.clear()
    machine = access() | {"STEMEDB_DATA_DIR": str(data_dir), "STEMEDB_ADMIN_URL": url(admin)}
    key = run(program, "key", "create", "operators", "--root", settings=machine).strip()
    ACCESS["authorization"] = f"Bearer {key}"
    return key


class Client:
    """Sends requests at a steady rate, and never sends one twice."""

    def __init__(self, connect, requests, rate):
        """`connect` makes a connection; a request is what `ask_once` takes after it."""
        self.connect, self.requests, self.rate = connect, iter(requests), rate
        self.lock = threading.Lock()
        self.stopped = threading.Event()
        # of each request when it was begun, when it ended, and why it failed, if it did; and the
        # request
        self.done = []
        self.workers = [threading.Thread(target=self.work, daemon=True) for _ in range(WORKERS)]

    def __enter__(self):
        self.due = time.monotonic()
        for worker in self.workers:
            worker.start()
        return self

    def __exit__(self, *_):
        self.stopped.set()
        for worker in self.workers:
            worker.join(ANSWER_S_MAX)

    def work(self):
        connection = self.connect()
        while True:
            with self.lock:
                due, request = self.due, next(self.requests, None)
                self.due += 1 / self.rate
            if request is None or self.stopped.wait(max(0, due - time.monotonic())):
                return connection.close()
            begun = time.monotonic()
            failure = ask_once(connection, *request)
            with self.lock:
                self.done.append((begun, time.monotonic(), failure, request))

    def taken(self):
        """The requests that ended since the last call."""
        with self.lock:
            done, self.done = self.done, []
        return done


def ask_once(connection, method, path, body, expected):
    """Why a request failed; nothing if it did not."""
    media_type = "application/x-ndjson" if path == UPLOAD else "application/json"
    try:
        connection.request(
            method, path, body, ACCESS | ({"content-type": media_type} if body else {})
        )
        answer = connection.getresponse()
        said = answer.read()
    except (OSError, http.client.HTTPException) as error:
        connection.close()  # the next request opens it again
        return f"{method}: {type(error).__name__}: {error}"
    if answer.status not in (200, 201):
        return f"{method}: {answer.status} {said[:300].decode(errors='replace')}"
    if path == UPLOAD and said.count(b"\n") != said.count(b'"copies"'):
        lines = [line for line in said.splitlines() if b'"copies"' not in line]
        return (
            f"{method}: {len(lines)} lines were not taken, "
            f"as {lines[0][:300].decode(errors='replace')}"
        )
    return None if expected in said else f"{method}: {answer.status} without what is known"


def write(envelope):
    """The request that writes a claim, and what its answer must hold."""
    return "POST", "/v1/assert", envelope, b'"id"'


def upload(envelopes):
    """The request that writes many claims, and what its answer must hold."""
    return "POST", UPLOAD, b"\n".join(envelopes), b'"copies"'


def question(claim):
    """The request that reads a claim, and what its answer must hold."""
    claim = json.loads(claim)
    query = urllib.parse.urlencode({"subject": claim["subject"], "predicate": claim["predicate"]})
    return "GET", f"/v1/query?{query}", None, f'"value":{claim["object"]["value"]}'.encode()


def halves(to_read, to_write):
    """Writes and reads in turn, without end."""
    writes, reads = (
        [write(envelope) for envelope in to_write],
        [question(envelope) for envelope in to_read],
    )
    return itertools.chain.from_iterable(zip(itertools.cycle(writes), itertools.cycle(reads)))


def url(port):
    return f"{'https' if AUTHORITY else 'http'}://{HOST}:{port}"


def connect(port, patience_s):
    """A connection to a listener of a node."""
    if not AUTHORITY:
        return http.client.HTTPConnection(HOST, port, timeout=patience_s)
    tls = ssl.create_default_context(cafile=AUTHORITY[0])
    return http.client.HTTPSConnection(HOST, port, timeout=patience_s, context=tls)


def make_certificate(folder, name, names, days=2):
    """A certificate for these names that vouches for itself, and its key."""
    certificate, key = folder / f"{name}.crt", folder / f"{name}.key"
    run(
        *"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes".split(),
        *("-days", days, "-subj", "/CN=stemedb", "-addext", f"subjectAltName={names}"),
        *("-addext", "basicConstraints=critical,CA:FALSE", "-keyout", key, "-out", certificate),
    )
    return certificate, key


def get(port, path, patience_s=5):
    """Asks a node itself: status and body; status 0 if it does not answer."""
    connection = connect(port, patience_s)
    try:
        connection.request("GET", path, headers=ACCESS)
        answer = connection.getresponse()
        return answer.status, answer.read()
    except (OSError, http.client.HTTPException) as error:
        return 0, str(error).encode()
    finally:
        connection.close()


def make_claims(out, subject, count):
    """Writes plain claims to a file, a line each, about `subject` and a number."""
    with open(out, "w") as lines:
        for number in range(count):
            value = {"type": "Number", "value": number}
            claim = {
                "subject": f"{subject}/{number}",
                "predicate": "number",
                "object": value,
                "source": "probe",
            }
            lines.write(json.dumps(claim) + "\n")


def make_envelopes(program, processes, subject, count, patience_s=PATIENCE_S):
    """Signed claims, a line each, that no other node has seen: a node that is ended again signs and
    exports them."""
    claims = processes.work / "claims.ndjson"
    make_claims(claims, subject, count)
    port = start_alone(program, processes, "signer")["BIND"]
    import_claims(program, processes, claims, port, patience_s)
    status, envelopes = get(port, "/v1/records", patience_s)
    processes.end("signer", signal.SIGTERM)
    if status != 200:
        fail(f"the signer exports nothing: {status}")
    # The source that they rest on is a record, too.
    return [
        line
        for line in envelopes.splitlines()
        if json.loads(line).get("kind", "assertion") == "assertion"
    ]


def import_claims(program, processes, claims, port, patience_s=PATIENCE_S):
    """Has a node take plain claims, which are signed on the way."""
    where = ("--key-dir", processes.work / "keys", "--url", url(port))
    run(program, "import", claims, *where, settings=access(), patience_s=patience_s)


def access():
    """The variables with which commands send the access key, and know a node that speaks TLS."""
    keys = {"STEMEDB_ACCESS_KEY": key.removeprefix("Bearer ") for key in ACCESS.values()}
    return keys | {"STEMEDB_CA": str(authority) for authority in AUTHORITY}


def find_stemedb():
    """Where the node's program is; builds it unless STEMEDB names one."""
    return Path(os.environ.get("STEMEDB") or build("stemedb")).absolute()


def build(program):
    command = ["cargo", "build", "--release", "--locked", "-p", "stemedb", "--bin", program]
    subprocess.run(command, cwd=ROOT, check=True)
    return ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "release" / program


def peak_mib(pid: int) -> float:
    """The most resident memory that a process has had."""
    status = Path(f"/proc/{pid}/status").read_text()
    return int(status.partition("VmHWM:")[2].split()[0]) / 1024


def free_ports(count, candidates=iter(random.sample(PORTS, len(PORTS)))):
    """Ports that are free for TCP and UDP, and that were not returned before."""
    ports = []
    while len(ports) < count:
        port = next(candidates)
        with (
            socket.socket() as tcp,
            socket.socket(type=socket.SOCK_DGRAM) as udp,
            contextlib.suppress(OSError),
        ):
            tcp.bind((HOST, port))
            udp.bind((HOST, port))
            ports.append(port)
    return ports


def enter_namespace():
    """Restarts this script in a mount namespace, so that its mounts vanish with it. Needs root."""
    if not os.environ.pop("STEMEDB_TRIAL_NAMESPACE", None):
        os.environ["STEMEDB_TRIAL_NAMESPACE"] = "1"
        os.execvp("unshare", ["unshare", "--mount", sys.executable, *sys.argv])


def render(shipped, changes, out):
    """Writes a shipped file with other addresses and paths. Each must be in it."""
    text = shipped.read_text()
    for old, new in changes.items():
        if old not in text:
            fail(f"{shipped}: `{old}` should be there")
        text = text.replace(old, str(new))
    out.write_text(text)


def uncommented(text, first):
    """A file with the lines of comments that begin with this word, and those that stand deeper
    below them."""
    lines, depth = [], None
    for line in text.splitlines():
        bare = re.match(r"( *)# ( *)(.*)", line)
        if bare and bare[3].startswith(first):
            depth = len(bare[2])
        elif not bare or len(bare[2]) <= (depth or 0):
            depth = None
        lines.append(bare[1] + bare[2] + bare[3] if bare and depth is not None else line)
    return "\n".join(lines) + "\n"


@contextlib.contextmanager
def stuttering(pid, stands_s, runs_s):
    """Has a process stand still and run in turn, for so long each."""
    over = threading.Event()

    def stutter():
        with contextlib.suppress(ProcessLookupError):  # a runbook may stop the node
            while not over.is_set():
                os.kill(pid, signal.SIGSTOP)
                time.sleep(stands_s)
                os.kill(pid, signal.SIGCONT)
                over.wait(runs_s)

    thread = threading.Thread(target=stutter)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()


def until(what, missing, processes, patience_s=PATIENCE_S):
    """Looks again and again until nothing is missing. Returns how many seconds that took."""
    begun = time.monotonic()
    while lack := missing():
        processes.check()
        if time.monotonic() - begun > patience_s:
            fail(f"waited in vain until {what}: {lack}")
        time.sleep(0.1)
    return time.monotonic() - begun


def run(*command, settings=None, patience_s=PATIENCE_S):
    """Runs a program to its end, and returns what it said."""
    command = [str(word) for word in command]
    try:
        done = subprocess.run(
            command, env=environment(settings), capture_output=True, text=True, timeout=patience_s
        )
    except subprocess.TimeoutExpired:
        fail(f"{' '.join(command[:2])}: not done after {patience_s} s")
    if done.returncode != 0:
        fail(f"{' '.join(command[:2])}: {(done.stderr or done.stdout).strip()}")
    return done.stdout


def without_load_notices(text: str) -> str:
    """Drops the lines that depend on the machine's load: waits and stale answers."""
    return re.sub(r"(?m)^(Waiting for |Answers may be stale: ).*\n?", "", text)


def environment(settings):
    """This process's variables, with these settings of a node and no others."""
    return {key: value for key, value in os.environ.items() if not key.startswith("STEMEDB")} | (
        settings or {}
    )


def say(what):
    print(what, file=sys.stderr, flush=True)


def fail(why):
    say(f"{os.path.relpath(sys.argv[0], ROOT)}: {why}")
    sys.exit(2)
