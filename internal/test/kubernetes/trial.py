"""One example in a namespace of its own, under a checked load."""

import itertools
import json
import os
import random
import re
import secrets
import signal
import subprocess
import threading
import time
from collections.abc import Callable
from pathlib import Path

import manual
import network
from examples import EXAMPLES
from kube import CHECKOUT, LOGS, SLICES, WORK, Object, Watch, call, endpoints, get, now, spawn

PATIENCE = 180
PROXY_DELAY = 1  # seconds for which a Service still uses a pod that is no longer ready
serials = itertools.count(1)
pods = Watch("/api/v1/pods")
slices = Watch(SLICES)


class Failure(Exception):
    pass


def is_ready(pod: Object) -> bool:
    conditions = pod["status"].get("conditions", [])
    return "deletionTimestamp" not in pod["metadata"] and any(
        c["type"] == "Ready" and c["status"] == "True" for c in conditions
    )


class Trial:
    def __init__(self, name: str) -> None:
        self.name = f"{name}-{secrets.token_hex(2)}"
        self.example = EXAMPLES[name.partition("-")[0]]
        self.diskless = self.example.kind == "deployment"
        self.app = self.example.app
        self.workload = f"{self.example.kind}/{self.app}"
        self.secret = secrets.token_hex(32)
        (LOGS / self.name).mkdir()
        self.log = (LOGS / self.name / "steps.log").open("a", buffering=1)
        self.home = WORK / self.name
        self.home.mkdir()
        config = self.home / "kubeconfig"
        config.write_text((WORK / "kubeconfig").read_text().replace("namespace: default", f"namespace: {self.name}"))
        self.env = os.environ | {"KUBECONFIG": str(config)}
        serial = next(serials)
        self.laptop = f"user{serial}"  # reaches the API server, but no pod
        network.attach(self.laptop, f"10.244.255.{serial}/32")
        self.ended = threading.Event()
        self.acknowledged = self.failed = self.setbacks = self.repeated = 0
        self.last_write = self.longest_gap = 0.0
        self.backed_up = 0
        self.lost_backed_up = self.unserved = False
        self.notes: list[str] = []
        self.manifest = self.home / Path(self.example.manifest).name  # the user's copy

    def say(self, text: str) -> None:
        print(now(), text, file=self.log)

    def run(self, *command: str, stdin: str = "") -> tuple[int, str]:
        """Returns a command's exit code, which is negative after a timeout, and its output."""
        self.say("$ " + " ".join(command))
        pipe = subprocess.PIPE
        process = subprocess.Popen(
            command,
            env=self.env,
            cwd=self.home,
            stdin=pipe,
            stdout=pipe,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
        )
        try:
            output = process.communicate(stdin, PATIENCE)[0]
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            output = process.communicate()[0]
        self.say(f"exit {process.returncode}: {output.strip()}")
        return process.returncode, output.strip()

    def kubectl(self, words: str, *more: str, stdin: str = "") -> str:
        code, output = self.run("kubectl", *words.split(), *more, stdin=stdin)
        self.require(code == 0, f"kubectl {words}: {output[-200:]}")
        return output

    def clatter(self, words: str) -> tuple[int, str]:
        """Runs the command line from the pods' network."""
        addresses = ",".join(endpoints(slices, self.name, self.app + "-peers"))
        env = [f"CLATTER_ADDR={addresses}", f"CLATTER_CLUSTER={self.example.cluster}", f"CLATTER_SECRET={self.secret}"]
        return self.run("env", *env, "clatter", *words.split())

    def shell(self, script: str) -> str:
        """Runs commands on the user's machine. The kubelet's scripts stand in for "kubectl exec"."""
        script = re.sub(r"kubectl exec (\S+) --", rf"sh {WORK}/exec/{self.name}/\1", script)
        code, output = self.run(*network.enter(self.laptop), "sh", "-ec", script)
        self.require(code == 0, f"the user's commands failed: {output[-300:]}")
        return output

    def tunneled(self, script: str, target: str = "") -> str:
        """Connects the command line as the manual says, and then runs commands."""
        forward, connect = manual.commands("Using the command line", self.example)
        command = network.enter(self.laptop) + forward.replace(self.workload, target or self.workload).split()
        with subprocess.Popen(command, env=self.env, stdout=subprocess.PIPE, stderr=self.log) as tunnel:
            try:
                self.require(tunnel.stdout is not None and b"Forwarding" in tunnel.stdout.readline(), "no tunnel")
                return self.shell("".join(re.findall(r"export .*\n", connect)) + script)
            finally:
                tunnel.kill()

    def await_advice(self, heading: str, marker: str = manual.POINTER) -> None:
        """Waits until a pod logs a line with the marker, and with a reason that leads to a section of the manual."""

        def leads_there(pod: Object) -> bool:
            log = LOGS / self.name / f"{pod['metadata']['name']}.log"
            lines = log.read_text().rpartition("kubelet: starts")[2].splitlines() if log.exists() else []
            return any(marker in line and why in line for line in lines for why in manual.reasons(heading))

        self.wait(f"a log line that leads to {heading!r}", lambda: any(map(leads_there, self.pods())))
        self.require(not self.serves(10), "the pods serve without the manual's steps")

    def follow_logs(self, heading: str) -> None:
        self.await_advice(heading)
        self.shell(*manual.commands(heading, self.example))
        self.settle()

    def voter_machines(self) -> list[str]:
        """Returns the machine of each voter that has one."""
        code, output = self.clatter("voters -o json")
        self.require(code == 0, f"clatter voters: {output}")
        voters = {row["name"] for row in json.loads(output) if row["role"] in ("leader", "voter")}
        return [p["spec"]["nodeName"] for p in self.pods() if p["metadata"]["name"] in voters and is_ready(p)]

    def require(self, holds: bool, otherwise: str) -> None:
        if not holds:
            raise Failure(otherwise)

    def within(self, seconds: float, condition: Callable[[], object]) -> bool:
        end = time.monotonic() + seconds
        while not condition():
            if time.monotonic() > end:
                return False
            time.sleep(0.2)
        return True

    def wait(self, what: str, condition: Callable[[], object]) -> None:
        self.require(self.within(PATIENCE, condition), f"waited {PATIENCE} s for {what}")

    def pods(self) -> list[Object]:
        return sorted(pods.within(self.name), key=lambda p: p["metadata"]["name"])

    def uids(self) -> set[str]:
        return {p["metadata"]["uid"] for p in self.pods()}

    def serves(self, seconds: float = PATIENCE) -> bool:
        target = self.acknowledged + 10
        return self.within(seconds, lambda: self.acknowledged >= target)

    def settle(self, replicas: int = 3, without: set[str] | None = None) -> None:
        """Waits until exactly so many pods exist, all are ready, and writes succeed."""
        self.wait("old pods to go", lambda: not self.uids() & (without or set()))
        self.wait(f"{replicas} ready pods", lambda: [is_ready(p) for p in self.pods()] == [True] * replicas)
        self.require(replicas == 0 or self.serves(), "the pods are ready, but writes fail")
        self.say(f"settled at {replicas}")

    def apply(self, *edits: tuple[str, str], nodes: int = 5, settle: bool = True) -> None:
        """Applies the example as its header says, after replacing regular expressions in it."""
        notes = {"rig/nodes": str(nodes), "rig/dns-ttl": os.environ.get("DNS_TTL", "5")}
        notes["scheduler.alpha.kubernetes.io/node-selector"] = f"pool={self.name}"
        call("POST", "/api/v1/namespaces", {"metadata": {"name": self.name, "annotations": notes}})
        port, path = self.example.port, self.example.path
        service = {"metadata": {"name": "load"}, "spec": {"selector": {"app": self.app}, "ports": [{"port": port}]}}
        call("POST", f"/api/v1/namespaces/{self.name}/services", service)
        self.manifest.write_text((CHECKOUT / "examples" / self.example.manifest).read_text())
        self.edit(*edits)
        self.kubectl(f"create secret generic {self.app} --from-literal=secret={self.secret}")
        self.kubectl("apply --validate=strict --warnings-as-errors -f -", stdin=self.manifest.read_text())
        spawn(self.load, port, path)
        if settle:
            self.settle()

    def edit(self, *edits: tuple[str, str]) -> None:
        """Replaces regular expressions in the user's copy of the manifest."""
        manifest = self.manifest.read_text()
        for pattern, replacement in edits:
            manifest, count = re.subn(pattern, replacement, manifest)
            self.require(count > 0, f"the manifest has no {pattern}")
        self.manifest.write_text(manifest)

    def scale(self, replicas: int, settle: bool = True) -> None:
        self.kubectl(f"scale {self.workload} --replicas={replicas}")
        if settle:
            self.settle(replicas)

    def image(self, tag: str) -> None:
        self.kubectl(f"set image {self.workload} {self.app}=registry.example/{self.app}:{tag}")

    def patch(self, what: str, spec: Object) -> None:
        self.kubectl(f"patch {what} --type merge -p", json.dumps({"spec": spec}))

    def load(self, port: int, path: str) -> None:
        """Increments a counter through a Service's ready pods, one call at a time.

        Each answer must exceed the last, by at most one for each call that has been made without an answer.
        An answer that does not exceed it is a setback: acknowledged writes are missing.
        """
        last = unanswered = 0
        shunned: dict[str, float] = {}  # A client avoids a pod that has just failed it.
        listed: dict[str, float] = {}
        while not self.ended.wait(0.1):
            listed |= dict.fromkeys(endpoints(slices, self.name, "load"), time.monotonic())
            if not (ready := [a for a, at in listed.items() if time.monotonic() < at + PROXY_DELAY]):
                self.unserved |= self.acknowledged > 0
                continue
            address = random.choice([a for a in ready if shunned.get(a, 0) < time.monotonic()] or ready)
            status, text = get(address, port, path, 10)
            if status != 200:
                self.failed += 1
                unanswered += 1
                shunned[address] = time.monotonic() + 10
                self.say(f"load: {address}: {status} {text}")
                continue
            value = int(text.split()[1].rstrip(","))
            skipped = max(0, value - last - 1)
            self.setbacks += value <= last
            self.lost_backed_up |= value <= self.backed_up
            self.repeated += max(0, skipped - unanswered)
            unanswered = max(0, unanswered - skipped)
            if value != last + 1 or self.gap() > 1:
                self.say(f"load: {text}, {self.gap():.1f} s after visit {last}")
            self.longest_gap = self.outage()
            last, self.last_write = value, time.monotonic()
            self.acknowledged += 1

    def allow_one_setback(self) -> None:
        """Outwaits the default interval of backups. A crash may then lose only the writes since this call."""
        self.backed_up = self.acknowledged
        time.sleep(70)

    def gap(self) -> float:
        return time.monotonic() - self.last_write if self.last_write else 0

    def outage(self) -> float:
        return max(self.longest_gap, self.gap())

    def diagnose(self) -> None:
        self.run("kubectl", "get", "pods,pdb,endpointslices", "-o", "wide")
        self.clatter("status")
        self.clatter("doctor")

    def close(self) -> None:
        self.ended.set()
        call("DELETE", f"/apis/apps/v1/namespaces/{self.name}/{self.workload.replace('/', 's/')}")
        call("DELETE", f"/api/v1/nodes?labelSelector=pool%3D{self.name}")
