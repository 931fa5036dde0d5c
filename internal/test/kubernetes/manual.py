"""Reads the manual's pages on Kubernetes, so that scenarios run the commands that users copy."""

import re

from examples import Example
from kube import CHECKOUT

PAGES = "\n".join((CHECKOUT / f"docs/{folder}/kubernetes.md").read_text() for folder in ("operate", "runbooks"))
POINTER = "docs/runbooks/kubernetes.md#when-no-pod-is-ready"


def section(heading: str) -> str:
    return PAGES.split(f"# {heading}\n")[1].split("\n#")[0]


def commands(heading: str, example: Example) -> list[str]:
    """Returns the shell blocks of a section, with the names of the chosen example."""
    text = section(heading).replace("CLATTER_CLUSTER=fleet", f"CLATTER_CLUSTER={example.cluster}")
    text = text.replace("statefulset/", f"{example.kind}/").replace("fleet", example.app)
    return re.findall(r"```sh\n(.*?)```", text, re.DOTALL)


def setting(heading: str) -> str:
    """Returns the line that a section adds to the manifest."""
    return section(heading).split("```yaml")[1].split("```")[0].strip()


def reasons(heading: str) -> list[str]:
    """Returns the logged reasons for which the table at POINTER leads to a section."""
    cells = re.findall(rf"^\|(.*?)\|.*\[{heading}\]", section("When no pod is ready"), re.MULTILINE)
    return [reason for cell in cells for reason in re.findall(r"`(.*?)`", cell)]
