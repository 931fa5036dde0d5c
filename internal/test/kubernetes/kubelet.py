"""A stand-in for the kubelets and the volume provisioner. Pods have one container.

Scenarios steer it by annotations:
  Namespace  rig/nodes    how many Nodes to register for it
  Namespace  rig/dns-ttl  for how many seconds DNS answers are cached, including negative ones
  Node       rig/power    "off" kills its pods, and ends its reports
  Pod        rig/kill     each new value kills the process, as a lack of memory would
The image tag "missing" cannot be pulled, and "crash" exits at once.
It does not serve "kubectl exec". Instead, the script WORK/exec/NAMESPACE/POD runs its arguments in that pod.
"""

import base64
import itertools
import os
import shlex
import shutil
import subprocess
import time
from pathlib import Path

import dns
import network
import portforward
from kube import HOST, LOGS, SLICES, WORK, Object, Watch, call, get, note, now, spawn

TICK = 0.2
namespaces = Watch("/api/v1/namespaces")
nodes = Watch("/api/v1/nodes")
claims = Watch("/api/v1/persistentvolumeclaims")
pods = Watch("/api/v1/pods")
serials = itertools.count(250)


def powered(node: str) -> bool:
    found = nodes.named(node)
    return bool(found) and note(found, "power") != "off"


def run_nodes(namespace: Object) -> None:
    """Gives a namespace its own Nodes, so that scenarios can run side by side."""
    pool = namespace["metadata"]["name"]
    names = [f"{pool}-n{i}" for i in range(int(note(namespace, "nodes", "0")))]
    leases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
    size = {"cpu": "4", "memory": "16Gi", "pods": "110"}
    for i, name in enumerate(names):
        labels = {"pool": pool, "kubernetes.io/hostname": name, "topology.kubernetes.io/zone": f"zone-{i % 3}"}
        ready = {"type": "Ready", "status": "True", "lastHeartbeatTime": now(), "lastTransitionTime": now()}
        status = {
            "capacity": size,
            "allocatable": size,
            "conditions": [ready],
            "addresses": [{"type": "InternalIP", "address": HOST}],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": portforward.PORT}},
        }
        call("POST", "/api/v1/nodes", {"metadata": {"name": name, "labels": labels}, "status": status})
        call("POST", leases, {"metadata": {"name": name}, "spec": {"holderIdentity": name, "renewTime": now()}})
    while names:
        time.sleep(10)
        names = [name for name in names if powered(name)]
        for name in names:
            call("PATCH", f"{leases}/{name}", {"spec": {"renewTime": now()}})


def provision(claim: Object) -> None:
    """Makes a volume that any Node can mount. The real controller binds it."""
    meta, spec = claim["metadata"], claim["spec"]
    folder = WORK / "volumes" / meta["uid"]
    (folder / "lost+found").mkdir(0o700, parents=True, exist_ok=True)
    volume = {
        "accessModes": spec["accessModes"],
        "capacity": spec["resources"]["requests"],
        "hostPath": {"path": str(folder)},
        "claimRef": {key: meta[key] for key in ("namespace", "name", "uid")},
    }
    call("POST", "/api/v1/persistentvolumes", {"metadata": {"name": meta["uid"]}, "spec": volume})


class Pod:
    def __init__(self, pod: Object) -> None:
        self.meta, self.spec = pod["metadata"], pod["spec"]
        self.container = self.spec["containers"][0]
        self.security = self.spec.get("securityContext", {})
        self.api = "/api/v1/namespaces/" + self.meta["namespace"]
        serial = next(serials)
        self.net = f"pod{serial}"
        self.ip = f"10.244.{serial // 250}.{serial % 250 + 1}"
        self.folder = WORK / "pods" / self.meta["uid"]
        self.root = self.folder / "root"
        self.log = (LOGS / self.meta["namespace"] / f"{self.meta['name']}.log").open("a", buffering=1)
        self.began = self.changed = now()
        self.started = self.ready = self.unhealthy = self.reported_ready = False
        self.restarts = 0
        self.reported: Object = {}

    def say(self, text: str) -> None:
        print(now(), "kubelet:", text, file=self.log)

    def current(self) -> Object:
        return pods.objects.get(self.meta["uid"], {})

    def deleted(self) -> bool:
        pod = self.current()
        return not pod or "deletionTimestamp" in pod["metadata"]

    def powered(self) -> bool:
        return powered(self.spec["nodeName"])

    def pause(self, seconds: float) -> bool:
        """Waits, and reports whether the pod is still to run."""
        end = time.monotonic() + seconds
        while not self.deleted() and self.powered():
            if time.monotonic() >= end:
                return True
            time.sleep(TICK)
        return False

    def report(self, phase: str, state: str, details: Object) -> None:
        ready = self.ready and state == "running"
        if ready != self.reported_ready:
            self.reported_ready, self.changed = ready, now()
        container = {key: self.container[key] for key in ("name", "image")}
        container |= {"ready": ready, "started": self.started, "restartCount": self.restarts, "state": {state: details}}
        conditions = [
            {"type": kind, "status": str(ready), "lastTransitionTime": self.changed}
            for kind in ("Ready", "ContainersReady")
        ]
        status: Object = {"phase": phase, "podIP": self.ip, "podIPs": [{"ip": self.ip}], "startTime": self.began}
        status |= {"conditions": conditions, "containerStatuses": [container]}
        if status != self.reported and self.powered():
            self.reported = status
            call(
                "PATCH",
                f"{self.api}/pods/{self.meta['name']}/status",
                {"metadata": {"uid": self.meta["uid"]}, "status": status},
            )

    def volume(self, volume: Object) -> Path:
        """Prepares a volume. Kinds other than claims and secrets are empty."""
        group = self.security.get("fsGroup", 0)
        if claim := volume.get("persistentVolumeClaim"):
            folder: Path = (
                WORK
                / "volumes"
                / call("GET", f"{self.api}/persistentvolumeclaims/{claim['claimName']}")["spec"]["volumeName"]
            )
            if group and (
                folder.stat().st_gid != group or self.security.get("fsGroupChangePolicy") != "OnRootMismatch"
            ):
                subprocess.run(
                    f"chgrp -Rf {group} .; chmod -Rf g+rwX .; chmod g+s .", shell=True, cwd=folder, check=True
                )
            return folder
        folder = self.folder / "volumes" / volume["name"]
        folder.mkdir(parents=True)
        folder.chmod(0o777)
        if secret := volume.get("secret"):
            (folder / "..data").mkdir()
            for key, value in call("GET", f"{self.api}/secrets/{secret['secretName']}")["data"].items():
                (folder / key).symlink_to(f"..data/{key}")
                (folder / key).write_bytes(base64.b64decode(value))
                (folder / key).chmod(secret["defaultMode"])
                os.chown(folder / key, 0, group)
        return folder

    def start(self, image: Path, volumes: dict[str, Path]) -> subprocess.Popen[bytes]:
        """Starts the program on a new root folder, as its user."""
        shutil.rmtree(self.root, ignore_errors=True)
        shutil.copytree(image, self.root, copy_function=os.link)
        for name in ("etc", "proc", "tmp"):
            (self.root / name).mkdir()
        (self.root / "tmp").chmod(0o1777)
        search = f"{self.meta['namespace']}.svc.cluster.local svc.cluster.local cluster.local"
        (self.root / "etc/resolv.conf").write_text(f"search {search}\nnameserver {HOST}\noptions ndots:5\n")
        steps = [["mount", "-t", "proc", "proc", f"{self.root}/proc"]]
        for mount in self.container["volumeMounts"]:
            target = f"{self.root}{mount['mountPath']}"
            os.makedirs(target)
            steps.append(
                ["mount", "-o", "bind,ro" if mount.get("readOnly") else "bind", str(volumes[mount["name"]]), target]
            )
        user, group, extra = (self.security.get(key, 0) for key in ("runAsUser", "runAsGroup", "fsGroup"))
        chroot = ["chroot", f"--userspec=+{user}:+{group}", f"--groups=+{extra}", str(self.root)]
        steps.append(["exec", *chroot, *self.container.get("command", ["/app"])])
        fields = {
            "metadata.name": self.meta["name"],
            "metadata.namespace": self.meta["namespace"],
            "status.podIP": self.ip,
        }
        env = {"PATH": os.environ["PATH"], "GODEBUG": "netdns=go"}
        for entry in self.container.get("env", []):
            source = entry.get("valueFrom")
            env[entry["name"]] = fields[source["fieldRef"]["fieldPath"]] if source else entry.get("value", "")
        self.say(f"starts {self.container['image']} at {self.ip} on {self.spec['nodeName']}")
        command = [*network.enter(self.net), "unshare", "--mount", "sh", "-ec", "\n".join(map(shlex.join, steps))]
        process = subprocess.Popen(command, env=env, stdin=subprocess.DEVNULL, stdout=self.log, stderr=self.log)

        enter = ["env", "-i", *map("=".join, env.items()), "nsenter", f"--target={process.pid}", "--mount", "--net"]
        script = WORK / "exec" / self.meta["namespace"] / self.meta["name"]
        script.parent.mkdir(parents=True, exist_ok=True)
        script.write_text(f'exec {shlex.join(enter + chroot)} "$@"\n')
        return process

    def probe(self, kind: str, process: subprocess.Popen[bytes]) -> None:
        probe = self.container[kind + "Probe"]
        target = probe["httpGet"]
        port = next(
            (p["containerPort"] for p in self.container["ports"] if p.get("name") == target["port"]), target["port"]
        )
        time.sleep(probe.get("initialDelaySeconds", 0))
        while kind != "startup" and not self.started and process.poll() is None:
            time.sleep(TICK)
        failures, last = 0, None
        while process.poll() is None and (kind == "readiness" or not self.deleted()):
            due = time.monotonic() + probe["periodSeconds"]
            answer = get(self.ip, port, target["path"], probe["timeoutSeconds"])
            if answer != last:
                self.say(f"{kind} {answer[0]} {answer[1]}")
            last = answer
            failures = 0 if 200 <= answer[0] < 400 else failures + 1
            failed = failures >= probe["failureThreshold"]
            if process.poll() is not None:
                return
            if kind == "readiness":
                self.ready = failures == 0 or (self.ready and not failed)
            elif failed:
                self.unhealthy = True
            elif kind == "startup" and failures == 0:
                self.started = True
                return
            time.sleep(max(0, due - time.monotonic()))

    def supervise(self, process: subprocess.Popen[bytes]) -> int:
        """Probes, reports and stops one process, and returns its exit code."""
        self.started = "startupProbe" not in self.container
        self.ready = "readinessProbe" not in self.container
        self.unhealthy = False
        for kind in ("startup", "liveness", "readiness"):
            if kind + "Probe" in self.container:
                spawn(self.probe, kind, process)
        began, kill = now(), note(self.current(), "kill")
        term_at = kill_at = never = float("inf")
        while process.poll() is None:
            pod, moment = self.current(), time.monotonic()
            if kill_at == never and (self.deleted() or self.unhealthy):
                grace = (
                    pod["metadata"].get("deletionGracePeriodSeconds", self.spec["terminationGracePeriodSeconds"])
                    if pod
                    else 0
                )
                term_at = moment + self.container.get("lifecycle", {}).get("preStop", {}).get("sleep", {}).get(
                    "seconds", 0
                )
                kill_at = moment + max(grace, 2)
            if moment >= kill_at or not self.powered() or note(pod, "kill", kill) != kill:
                self.say("SIGKILL after the grace period" if moment >= kill_at else "SIGKILL")
                process.kill()
            elif moment >= term_at:
                self.say("SIGTERM after failed probes" if self.unhealthy else "SIGTERM")
                process.terminate()
                term_at = never
            time.sleep(TICK)
            self.report("Running", "running", {"startedAt": began})
        code = process.returncode if process.returncode >= 0 else 128 - process.returncode
        self.say(f"exit {code}")
        return code

    def run(self) -> None:
        volumes = {v["name"]: self.volume(v) for v in self.spec["volumes"]}
        network.attach(self.net, f"{self.ip}/16")
        portforward.networks[f"{self.meta['namespace']}/{self.meta['name']}"] = self.net
        name, _, tag = self.container["image"].rpartition("/")[2].partition(":")
        if tag == "missing":  # The sandbox, and so the address, exists before an image is pulled.
            self.say(f"cannot pull the image at {self.ip}")
            self.report("Pending", "waiting", {"reason": "ImagePullBackOff"})
            self.pause(float("inf"))
        code, delay = 137, 1
        while self.pause(delay):
            code = self.supervise(self.start(WORK / "images" / (tag if tag == "crash" else name), volumes))
            if not self.deleted():
                self.report("Running", "waiting", {"reason": "CrashLoopBackOff"})
                delay = min(5 * 2**self.restarts, 300) if self.restarts else 1
                self.restarts += 1
        network.detach(self.net)
        self.report("Failed" if code else "Succeeded", "terminated", {"exitCode": code})
        if self.powered():
            call(
                "DELETE",
                f"{self.api}/pods/{self.meta['name']}",
                {"gracePeriodSeconds": 0, "preconditions": {"uid": self.meta["uid"]}},
            )
        shutil.rmtree(self.folder)


def main() -> None:
    spawn(dns.serve, namespaces, Watch(SLICES))
    spawn(portforward.serve)
    seen: set[str] = set()
    while True:
        for watch, handle in ((namespaces, run_nodes), (claims, provision), (pods, lambda pod: Pod(pod).run())):
            for uid, obj in list(watch.objects.items()):
                if uid not in seen and (watch is not pods or powered(obj["spec"].get("nodeName", ""))):
                    seen.add(uid)
                    spawn(handle, obj)
        time.sleep(TICK)


if __name__ == "__main__":
    main()
