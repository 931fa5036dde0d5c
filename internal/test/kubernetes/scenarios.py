"""The scenarios. Each runs with the manifests that its decorator names; see examples.py."""

import time
from collections.abc import Callable
from enum import Enum, auto

import manual
from trial import Trial, is_ready


class Promise(Enum):
    SEAMLESS = auto()  # A pod is always ready, and no request fails.
    RECOVERS = auto()


Scenario = Callable[[Trial], None]
SCENARIOS: dict[str, tuple[Scenario, Promise]] = {}
RECREATE = (r"rollingUpdate: \{.*", "type: Recreate")
NO_PRESTOP = (r" +lifecycle: .*\n", "")
STORE_CLAIM = """---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: backups}
spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}
"""
WITH_STORE = (
    (r"( +- )\{name: CLATTER_DIR.*\n", r'\g<0>\1{name: CLATTER_BACKUP_DIR, value: "/backups"}\n'),
    (r"( +- )\{name: data, mountPath.*\n", r"\g<0>\1{name: backups, mountPath: /backups}\n"),
    (r"( +- )\{name: secret, secret:.*\n", r"\g<0>\1{name: backups, persistentVolumeClaim: {claimName: backups}}\n"),
    (r"\Z", STORE_CLAIM),
)


def scenario(promise: Promise, *examples: str) -> Callable[[Scenario], Scenario]:
    def register(function: Scenario) -> Scenario:
        for example in examples:
            SCENARIOS[f"{example}-{function.__name__.replace('_', '-')}"] = function, promise
        return function

    return register


def restart(t: Trial) -> None:
    old = t.uids()
    t.kubectl(f"rollout restart {t.workload}")
    t.kubectl(f"rollout status {t.workload}")
    t.settle(without=old)


def delete_pods(t: Trial) -> set[str]:
    old = t.uids()
    t.kubectl("delete pods --all --wait=false")
    return old


def backing_off(t: Trial) -> int:
    return sum("BackOff" in str(p["status"]) for p in t.pods())


def kill_pods(t: Trial) -> None:
    if t.diskless:
        t.allow_one_setback()
    t.kubectl("annotate pods --all rig/kill=1")
    t.wait("restarts", lambda: sum(p["status"]["containerStatuses"][0]["restartCount"] for p in t.pods()) >= 3)


def stall_rollout(t: Trial, tag: str = "missing") -> None:
    t.image(tag)
    t.wait("one failing pod", lambda: backing_off(t) == 1)


def undo(t: Trial) -> None:
    t.kubectl(f"rollout undo {t.workload}")
    t.kubectl(f"rollout status {t.workload}")
    t.settle()


def pin_volumes(t: Trial) -> list[str]:
    """Ties each volume to its pod's machine, as a local disk is, and returns the machines."""
    machines = [p["spec"]["nodeName"] for p in t.pods()]
    for volume, machine in zip(
        t.kubectl("get pvc -o jsonpath={.items[*].spec.volumeName}").split(), machines, strict=True
    ):
        term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [machine]}]}
        t.patch(f"pv/{volume}", {"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}})
    return machines


def require_spread(t: Trial) -> None:
    machines = t.voter_machines()
    t.require(0 < len(machines) == len(set(machines)), f"the voters run on {machines}")


@scenario(Promise.SEAMLESS, "stateful", "set", "fleet")
def port_forward(t: Trial) -> None:
    """Connects through each pod, because only one of them is the leader."""
    t.apply()
    script = manual.commands("Using the command line", t.example)[1]
    for target in [t.workload, *(f"pod/{p['metadata']['name']}" for p in t.pods())]:
        output = t.tunneled(script + "clatter voters; test -s cluster.backup; rm cluster.backup", target)
        t.require("1 more voter failure" in output, f"the status through {target} is incomplete")


@scenario(Promise.SEAMLESS, "stateful", "set", "fleet")
def one_machine(t: Trial) -> None:
    key = "minDomains" if t.diskless else "affinity"
    t.require(f"`{key}`" in manual.section("A cluster of one machine"), f"the manual does not name {key}")
    t.apply((rf"(?m)^( +){key}:.*\n(\1 .*\n)*", ""), nodes=1)
    restart(t)


@scenario(Promise.SEAMLESS, "stateful", "set", "fleet")
def start_with_6(t: Trial) -> None:
    t.apply(("replicas: 3", "replicas: 6"), nodes=6, settle=False)
    t.settle(6)


@scenario(Promise.SEAMLESS, "stateful", "set", "fleet")
def rolling(t: Trial) -> None:
    t.apply(nodes=3)
    restart(t)
    old = t.uids()
    undo(t)
    t.settle(without=old)
    require_spread(t)


@scenario(Promise.RECOVERS, "stateful", "set", "fleet")
def rolling_no_prestop(t: Trial) -> None:
    """Confirms the manual's reason for the sleep, and that the load notices refused requests."""
    t.apply(NO_PRESTOP)
    restart(t)
    t.require(t.failed > 0, "no request failed")


@scenario(Promise.SEAMLESS, "stateful", "set", "fleet")
def rolling_bad_image(t: Trial) -> None:
    t.apply()
    for tag in ("missing", "crash"):
        stall_rollout(t, tag)
        code, _ = t.run("kubectl", "rollout", "status", t.workload, "--timeout=15s")
        t.require(code != 0, "rollout status reported success for a bad image")
        undo(t)


@scenario(Promise.RECOVERS, "stateful", "set", "fleet")
def rolling_repair(t: Trial) -> None:
    """The first manifest names an image that does not exist, and the user corrects it."""
    t.apply((r"image: \S+", r"\g<0>:missing"), settle=False)
    t.wait("three failing pods", lambda: backing_off(t) == 3)
    t.image("2")
    t.follow_logs("Replacing pods that cannot start")


@scenario(Promise.RECOVERS, "stateful", "set")
def rolling_one_down(t: Trial) -> None:
    """Measures the risk that the manual states: an update while the first pod has no machine."""
    t.apply(nodes=3)
    node = pin_volumes(t)[0]
    t.kubectl(f"drain {node}")
    old = {p["metadata"]["uid"] for p in t.pods()[-2:]}
    t.image("2")
    if t.within(20, lambda: old - t.uids()):
        t.notes.append("the controller stopped a second voter")
        t.within(90, lambda: not old & t.uids() and sum(map(is_ready, t.pods())) == 2)
    t.kubectl(f"uncordon {node}")
    t.settle(without=old)


@scenario(Promise.RECOVERS, "stateful", "set")
def bad_image_one_down(t: Trial) -> None:
    """The worst case of that risk: an undo must restore the quorum while the first pod still has no machine."""
    t.apply(nodes=3)
    node = pin_volumes(t)[0]
    t.kubectl(f"drain {node}")
    stall_rollout(t)
    t.kubectl(f"rollout undo {t.workload}")
    t.require(t.serves(), "the undo did not restore the quorum")
    t.kubectl(f"uncordon {node}")
    t.settle()


@scenario(Promise.SEAMLESS, "fleet")
def drain_5_pods(t: Trial) -> None:
    """There is no spare machine, and minDomains is raised as the manual says."""
    t.apply((r"(replicas|minDomains): 3", r"\1: 5"), settle=False)
    t.settle(5)
    for node in t.voter_machines():
        t.kubectl(f"drain {node}")
        require_spread(t)
        t.kubectl(f"uncordon {node}")
        t.settle(5)
    require_spread(t)


@scenario(Promise.SEAMLESS, "stateful", "set", "fleet")
def drain(t: Trial) -> None:
    """Drains the machines of all three pods in turn, as an upgrade of Kubernetes does."""
    t.apply(nodes=4)
    old = t.uids()
    for node in [p["spec"]["nodeName"] for p in t.pods()]:
        t.kubectl(f"drain {node}")
        require_spread(t)
        t.kubectl(f"uncordon {node}")
    t.settle(without=old)
    require_spread(t)


@scenario(Promise.SEAMLESS, "stateful", "set", "fleet")
def scale_3_5_3(t: Trial) -> None:
    t.apply()
    for _ in range(2):  # The second round finds the old volumes.
        voters = [p["metadata"]["name"] for p in t.pods()]
        t.scale(5)
        time.sleep(8)
        t.kubectl("delete pod", *voters[:2])  # Their votes move to the pods that will be removed.
        t.settle(5)
        t.clatter("voters")
        t.scale(3)


@scenario(Promise.RECOVERS, "stateful", "set", "fleet")
def scale_3_1_3(t: Trial) -> None:
    """Scales straight to one, which costs a StatefulSet its quorum."""
    t.apply()
    t.scale(1, settle=t.diskless)
    if t.diskless:
        t.scale(3)
    else:
        t.follow_logs("Undoing a scale-down")


@scenario(Promise.SEAMLESS, "stateful", "set")
def scale_3_2_1_3(t: Trial) -> None:
    t.apply()
    t.tunneled(manual.commands("Scaling a StatefulSet to one", t.example)[0], f"pod/{t.app}-0")
    t.settle(1)
    t.scale(3)


@scenario(Promise.RECOVERS, "stateful", "set", "fleet")
def scale_3_0_3(t: Trial) -> None:
    t.apply()
    t.scale(0)
    t.scale(3)


@scenario(Promise.RECOVERS, "stateful", "set")
def scale_3_0_6(t: Trial) -> None:
    """The pods with the old volumes have to wait for their machines, and three new ones start first."""
    t.apply(nodes=6)
    machines = pin_volumes(t)
    t.scale(0)
    t.kubectl("cordon", *machines)
    t.scale(6, settle=False)
    t.wait("three new pods", lambda: sum(p["status"]["phase"] == "Running" for p in t.pods()) == 3)
    t.require(not t.serves(45), "the new pods started a second, empty cluster")
    t.kubectl("uncordon", *machines)
    t.settle(6)


@scenario(Promise.RECOVERS, "stateful", "set")
def later_pods_and_lost_volume(t: Trial) -> None:
    """The first pod returns empty beside two later ones, while the two pods with the state wait for their machines."""
    t.apply(nodes=5)
    machines = pin_volumes(t)[1:]
    t.scale(0)
    t.kubectl(f"delete pvc/data-{t.app}-0")
    t.kubectl("cordon", *machines)

    t.scale(5, settle=False)
    t.wait("three empty pods", lambda: sum(p["status"]["phase"] == "Running" for p in t.pods()) == 3)
    t.require(not t.serves(45), "the empty pods started a second cluster")
    if t.app == "fleet":  # The other example's later pods have Expect 0, and log that.
        t.await_advice("Waiting for the first three pods")
        t.shell(*manual.commands("Waiting for the first three pods", t.example))

    t.kubectl("uncordon", *machines)
    t.settle(5)


@scenario(Promise.RECOVERS, "stateful", "set")
def restart_without_first_pod(t: Trial) -> None:
    """Only a bootstrap needs the first three pods. After a restart of all, two voters are enough."""
    t.apply(nodes=3)
    node = pin_volumes(t)[0]
    t.kubectl(f"cordon {node}")

    old = delete_pods(t)
    t.wait("old pods to go", lambda: not old & t.uids())
    t.require(t.serves(), "two voters served nothing while the first pod had no machine")

    t.kubectl(f"uncordon {node}")
    t.settle()


@scenario(Promise.RECOVERS, "stateful", "set")
def ordered_ready(t: Trial) -> None:
    """Confirms the manual's reason for Parallel."""
    t.apply(("Policy: Parallel", "Policy: OrderedReady"), settle=False)
    t.require(not t.serves(45) and len(t.pods()) == 1, "OrderedReady got past the first pod")
    t.notes.append("stays at one unready pod, as the manual says")


@scenario(Promise.RECOVERS, "stateful", "set", "fleet")
def delete_all(t: Trial) -> None:
    t.apply()
    for _ in range(2):
        t.settle(without=delete_pods(t))


@scenario(Promise.RECOVERS, "fleet")
def delete_all_no_prestop(t: Trial) -> None:
    """The old pods have left before their replacements start."""
    t.apply(NO_PRESTOP)
    t.settle(without=delete_pods(t))


@scenario(Promise.RECOVERS, "stateful", "set", "fleet")
def kill_all(t: Trial) -> None:
    t.apply()
    kill_pods(t)
    t.settle()


@scenario(Promise.SEAMLESS, "stateful", "set")
def lose_volume(t: Trial) -> None:
    t.apply()
    for name in [p["metadata"]["name"] for p in t.pods()]:
        t.shell(manual.commands("One volume is lost", t.example)[0].replace(f"{t.app}-1", name))
        t.settle()


def lose_volumes(t: Trial, *ordinals: int, marker: str = manual.POINTER) -> None:
    """Restarts three pods, some with empty volumes, and follows the manual up to the choice of a backup."""
    t.scale(0)
    t.kubectl("delete", *(f"pvc/data-{t.app}-{i}" for i in ordinals))
    t.scale(3, settle=False)

    t.await_advice("Most or all volumes are lost", marker)
    t.shell(*manual.commands("Most or all volumes are lost", t.example))
    t.edit(('(CLATTER_DIR, value: )"/data"', r'\1"/data/2"'))


def require_no_problems(t: Trial) -> None:
    t.wait("doctor to find no problems", lambda: t.clatter("doctor")[0] == 0)


@scenario(Promise.RECOVERS, "stateful")
def lose_two_volumes(t: Trial) -> None:
    """Recovers from the third volume, and then scales up onto volumes that hold the lost cluster."""
    t.apply()
    t.scale(5)
    t.scale(3)
    t.backed_up = t.acknowledged  # The survivor may lack the last writes, but not these.
    t.require(t.serves(), "writes fail")
    lose_volumes(t, 1, 2)

    start, recover, restore = manual.commands("Restoring a file", t.example)
    service = t.manifest.read_text()
    t.edit((r"( +)image: .*", r"\1image: registry.example/clatter\n\1" + manual.setting("Restoring a file")))
    t.shell(start + recover + restore)

    t.manifest.write_text(service)
    t.shell(start)
    t.settle()
    t.scale(5)
    require_no_problems(t)


@scenario(Promise.RECOVERS, "stateful")
def lose_all_volumes(t: Trial) -> None:
    """The pods wait until the user allows them to restore the backup store."""
    t.apply(*WITH_STORE)
    t.allow_one_setback()
    lose_volumes(t, 0, 1, 2, marker="the new cluster serves no calls")

    old = t.uids()
    start, allow = manual.commands("Starting from the store", t.example)
    t.shell(start)
    t.wait("the pods to ask for the command", lambda: "allow-restore" in t.clatter("doctor")[1])
    t.tunneled(allow)
    t.settle(without=old)
    require_no_problems(t)


@scenario(Promise.SEAMLESS, "fleet")
def full_surge(t: Trial) -> None:
    t.apply(("maxSurge: 1", "maxSurge: 100%"))
    for _ in range(2):
        restart(t)


@scenario(Promise.RECOVERS, "fleet")
def recreate(t: Trial) -> None:
    t.apply(RECREATE)
    for _ in range(2):
        restart(t)


def replace_during_stall(t: Trial) -> None:
    """All pods are replaced while a rollout waits for an image that does not exist."""
    stall_rollout(t)
    old = delete_pods(t)
    t.wait("old pods to go", lambda: not old & t.uids())
    t.require(t.serves(), "three good pods served nothing while the failing one was listed")
    undo(t)


@scenario(Promise.RECOVERS, "fleet")
def stalled_rollout(t: Trial) -> None:
    t.apply()
    replace_during_stall(t)


@scenario(Promise.RECOVERS, "fleet")
def stalled_no_prestop(t: Trial) -> None:
    t.apply(NO_PRESTOP)
    replace_during_stall(t)


@scenario(Promise.RECOVERS, "fleet")
def stalled_kill_all(t: Trial) -> None:
    """Without a final backup, the silent pod might hold the state, so a person has to decide."""
    t.apply()
    stall_rollout(t)
    kill_pods(t)
    t.kubectl(f"rollout undo {t.workload}")
    t.follow_logs("Replacing pods that cannot start")


@scenario(Promise.RECOVERS, "fleet")
def dead_machine(t: Trial) -> None:
    """One machine dies and its pod is replaced. Later the service is scaled to zero and back."""
    t.apply()
    dead = t.pods()[0]
    node = dead["spec"]["nodeName"]
    t.kubectl(f"annotate node {node} rig/power=off")
    t.wait("a replacement", lambda: len(t.pods()) == 4 and sum(map(is_ready, t.pods())) == 3)
    t.notes.append(f"outage until the pod was replaced {t.outage():.1f} s")
    t.clatter("doctor")
    t.scale(0, settle=False)
    t.wait("the live pods to stop", lambda: len(t.pods()) == 1)
    t.scale(3, settle=False)
    t.require(t.serves(), "three good pods served nothing while the dead machine's pod was listed")
    t.kubectl(f"delete pod {dead['metadata']['name']} --force")
    t.settle()


@scenario(Promise.RECOVERS, "fleet")
def two_dead_machines(t: Trial) -> None:
    """This could be a partition, so the survivor waits until a person deletes the Nodes."""
    t.apply()
    t.allow_one_setback()  # the writes that had not reached the survivor
    pods, dead = t.pods(), t.voter_machines()[:2]
    t.kubectl("annotate node", *dead, "rig/power=off")
    t.await_advice("Removing a dead machine")
    survivor = next(p["metadata"]["name"] for p in pods if p["spec"]["nodeName"] not in dead)
    t.tunneled("clatter backup save --stale cluster.backup", f"pod/{survivor}")
    t.shell(manual.commands("Removing a dead machine", t.example)[0].replace("NAME", " ".join(dead)))
    t.wait("the dead pods to go", lambda: not any(p["spec"].get("nodeName") in dead for p in t.pods()))
    t.settle()


@scenario(Promise.RECOVERS, "fleet")
def drain_then_dead_machine(t: Trial) -> None:
    """One of three machines is drained and returns. Later another dies."""
    t.apply(nodes=4)
    (spare,) = {f"{t.name}-n{i}" for i in range(4)} - {p["spec"]["nodeName"] for p in t.pods()}
    t.kubectl(f"cordon {spare}")
    node = t.pods()[0]["spec"]["nodeName"]
    t.kubectl(f"drain {node}")
    time.sleep(10)
    require_spread(t)
    t.kubectl(f"uncordon {node}")
    t.settle()
    require_spread(t)
    node = min(set(t.voter_machines()) - {node})
    t.kubectl(f"annotate node {node} rig/power=off")
    t.kubectl(f"uncordon {spare}")
    t.wait("a replacement", lambda: len(t.pods()) > 3)
    t.require(t.serves(), "the loss of one machine stopped the service")
    t.kubectl(f"delete node {node}")
    t.settle()
