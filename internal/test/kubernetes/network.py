"""Network namespaces on the bridge that .ci/manifests has created."""

import subprocess

from kube import HOST


def ip(*commands: str, namespace: str = "") -> None:
    options = ["-n", namespace] if namespace else []
    subprocess.run(["ip", *options, "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True)


def attach(name: str, address: str) -> None:
    """Creates a namespace that reaches the control plane and the subnet of its address."""
    ip(f"netns add {name}", f"link add {name} type veth peer name eth0 netns {name}", f"link set {name} master pods up")
    ip("link set lo up", f"address add {address} dev eth0", "link set eth0 up", namespace=name)
    ip(f"route add default via {HOST} dev eth0 onlink", namespace=name)


def detach(name: str) -> None:
    ip(f"link delete {name}", f"netns delete {name}")


def enter(name: str) -> list[str]:
    """Returns the prefix that runs a command in a namespace."""
    return ["nsenter", f"--net=/run/netns/{name}"]
