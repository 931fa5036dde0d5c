"""The manifests under test. A scenario's name begins with a key of EXAMPLES."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Example:
    manifest: str  # below examples
    kind: str
    app: str  # names the workload, its container, image and secret
    cluster: str
    port: int  # of the route that counts visits
    path: str


EXAMPLES = {
    "stateful": Example("fleet/statefulset.yaml", "statefulset", "fleet", "fleet", 8081, "/visit"),
    "fleet": Example("fleet/deployment.yaml", "deployment", "fleet", "fleet", 8081, "/visit"),
    "set": Example("kubernetes/app.yaml", "statefulset", "visits", "clatter", 8080, "/"),
}
