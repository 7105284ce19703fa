"""One runbook that is followed on a real cluster, while a client writes and reads."""

import http.client
import json
import math
import re
import time

from machines import Site
from nodes import (
    ANSWER_S_MAX,
    HOST,
    PATIENCE_S,
    Client,
    Unheld,
    ask_once,
    get,
    halves,
    import_claims,
    make_claims,
    say,
    write,
)
from page import lacks, read

KNOWN = 200  # claims that are there before anything breaks
RATE = 20  # requests a second
NODES_ASKED_MAX = 3  # as the balancers of deploy/ have it


class Trial:
    def __init__(self, name, program, processes, envelopes):
        self.name, self.program, self.processes, self.envelopes = (
            name,
            program,
            processes,
            envelopes,
        )
        self.blocks, self.faults = read(name)
        self.followed, self.written, self.requests, self.failed = [], {}, 0, []
        self.site = self.client = None

    def found(self, size=3, more=None, before=lambda site: None, start=Site.found):
        """A cluster that holds some claims, and has a client from now on. `before` is done to it
        before it starts."""
        self.site = Site(self.program, self.processes, size, more)
        before(self.site)
        start(self.site)
        self.site.close()
        self.client = Client(
            lambda: Balancer(self.site),
            halves(self.envelopes[:KNOWN], self.envelopes[KNOWN:]),
            RATE,
        )
        for envelope in self.envelopes[:KNOWN]:
            failure = ask_once(Balancer(self.site), *write(envelope))
            if failure:
                raise Unheld(f"the cluster takes no writes before anything is broken: {failure}")
        self.client.__enter__()
        return self.site

    def fill(self, count, crowded=False):
        """Has the cluster take many claims, and make all their copies; `crowded` are all on
        one question."""
        claims = self.processes.work / "many.ndjson"
        make_claims(claims, "runbook://many", count)
        if crowded:
            claims.write_text(
                re.sub(r"runbook://many/\d+", "runbook://crowded", claims.read_text())
            )
        import_claims(self.program, self.processes, claims, self.site.ports[0]["BIND"])
        self.wait("copies are made", self.shortfall)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.client:
            self.client.__exit__()
            self.count()
        if self.site:
            self.site.__exit__()

    def end(self):
        """Ends the cluster and clears its machines away, so that there can be another one."""
        self.__exit__()
        for node in range(len(self.site.ports)):
            self.site.stop_unit(node)
        self.site.clear()
        self.site, self.client, self.written = None, None, {}

    def follow(self, places, *sections, page=None):
        """Executes the blocks of these sections, or all, in order. `places` has the nodes that the
        page's words mean.

        `page` is another one, to which this one sends the operator.
        """
        blocks = read(page)[0] if page else self.blocks
        for block in [block for block in blocks if not sections or block.section in sections]:
            if block.place not in places:
                raise Unheld(f"line {block.line}: no machine is known as `{block.place}`")
            nodes = places[block.place]
            for node in nodes if isinstance(nodes, (list, range)) else [nodes]:
                say(f"  line {block.line}, on {block.place}: {block.commands.splitlines()[0]}")
                self.execute(block, node)
            if not page:
                self.followed.append(block.line)

    def execute(self, block, node):
        """Runs a block; one that shows something is run again until it does."""
        begun = time.monotonic()
        while True:
            status, shown = self.site.run(node, block.commands)
            self.site.send_key(node)
            missing = lacks(shown, block.shows)
            if not missing and (status == 0 or block.shows):
                return
            if not block.shows or time.monotonic() - begun > PATIENCE_S:
                last = "\n".join(shown.splitlines()[-40:])
                wanted = f", without `{missing[0]}`" if missing else ""
                raise Unheld(
                    f"line {block.line} on {self.site.name_of(node)} ended "
                    f"with {status}{wanted}:\n{last}"
                )
            time.sleep(1)

    def do(self, node, commands):
        """What an operator did before there was a need for the page."""
        status, shown = self.site.run(node, commands)
        if status != 0:
            raise Unheld(f"`{commands}` ended with {status}: {shown}")

    def skipped(self):
        return [block.line for block in self.blocks if block.line not in self.followed]

    def settle(self, until=math.inf):
        """After the page: clients are served, copies are made, and whatever was acknowledged is
        there, or up to a time."""
        self.count()
        time.sleep(2)
        done = self.count()
        if not done or any(failure for _, _, failure, _ in done):
            raise Unheld(
                f"clients still see errors: {[failure for _, _, failure, _ in done if failure][:1]}"
            )
        self.client.__exit__()
        self.count()
        self.wait("copies are made", self.shortfall)
        records = self.known()
        lost = [
            subject for subject, at in self.written.items() if subject not in records and at < until
        ]
        if lost:
            raise Unheld(f"{len(lost)} of {len(self.written)} acknowledged claims are gone")

    def count(self):
        """Takes stock of what clients saw."""
        done = self.client.taken()
        self.requests += len(done)
        for _, ended, failure, (method, _, body, _) in done:
            if failure:
                self.failed.append(failure)
            elif method == "POST":
                self.written[json.loads(body)["subject"]] = ended
        return done

    def slowest(self, done):
        """How many seconds one request in a hundred took, or longer."""
        return sorted(ended - begun for begun, ended, _, _ in done)[-1 - len(done) // 100]

    def shortfall(self):
        """What the cluster lacks until every record has its copies; nothing if all is well."""
        status = self.site.status(self.site.living()[0])["cluster"]
        whole = (
            status["nodes_up"] == status["nodes"]
            and status["copies"] == status["replication_factor"]
        )
        return (
            None
            if whole and status["under_replicated"]["records"] == status["hints_pending"] == 0
            else status
        )

    def known(self):
        """The subjects of all records that the cluster has: each node exports its own."""
        return set().union(*map(self.site.subjects, self.site.living()))

    def cluster_keys(self):
        """The keys that nodes take from each other, as metrics tell them apart: one line if all
        have the same."""
        metrics = [
            get(self.site.ports[node]["ADMIN"], "/metrics")[1].decode()
            for node in self.site.living()
        ]
        return {
            " ".join(sorted(re.findall(r"^stemedb_cluster_key{(.*)}", said, re.MULTILINE)))
            for said in metrics
        }

    def wait_for_backups(self):
        """Waits until each node has completed a backup that began after this call, and so has all
        records that the node holds now."""
        begun = time.monotonic()

        def lack(node):
            waited_s = time.monotonic() - begun
            metrics = get(self.site.ports[node]["ADMIN"], "/metrics")[1].decode()
            age = re.search(r"^stemedb_backup_age_seconds (.+)", metrics, re.MULTILINE)
            if not age:
                return "it has none"
            return None if float(age[1]) < waited_s else f"its newest is {age[1]} s old"

        for node in self.site.living():
            self.wait(f"node {node + 1} has a new backup", lambda: lack(node))

    def wait(self, what, missing, patience_s=PATIENCE_S):
        begun = time.monotonic()
        while lack := missing():
            if time.monotonic() - begun > patience_s:
                raise Unheld(f"waited in vain until {what}: {lack}")
            time.sleep(0.5)


class Balancer:
    """A connection that has another node answer when one does not, as a load balancer does."""

    def __init__(self, site):
        self.site, self.node = site, next(site.turns)

    def request(self, *request):
        self.sent = request

    def getresponse(self):
        """The first answer that is no 5xx, or the last one."""
        for turn in reversed(range(NODES_ASKED_MAX)):
            port = self.site.ports[self.node % len(self.site.ports)]["BIND"]
            connection = http.client.HTTPConnection(
                HOST, port, timeout=ANSWER_S_MAX / NODES_ASKED_MAX
            )
            try:
                connection.request(*self.sent)
                answer = connection.getresponse()
                answer.read = lambda body=answer.read(): body
                if answer.status < 500 or not turn:
                    return answer
            except (OSError, http.client.HTTPException):
                if not turn:
                    raise
            finally:
                connection.close()
            self.node += 1

    def close(self):
        """There is nothing to close: every request has a connection of its own."""
