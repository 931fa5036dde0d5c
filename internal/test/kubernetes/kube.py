"""A minimal client of the API server that .ci/manifests has started."""

import http.client
import json
import os
import ssl
import threading
import time
from collections.abc import Callable
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

Object = dict[str, Any]

HOST = "10.244.0.1"
CHECKOUT = Path(os.environ["CHECKOUT"])
WORK = Path(os.environ["WORK"])
LOGS = Path(os.environ["LOGS"])
SLICES = "/apis/discovery.k8s.io/v1/endpointslices"
TLS = ssl.create_default_context(cafile=WORK / "apiserver.crt")
AUTH = {"Authorization": "Bearer " + (WORK / "token").read_text().strip()}
local = threading.local()


def now() -> str:
    return datetime.now(timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def spawn(function: Callable[..., object], *args: object) -> None:
    threading.Thread(target=function, args=args, daemon=True).start()


def note(obj: Object, key: str, default: str = "") -> str:
    """Returns one of the annotations by which scenarios steer the stand-in."""
    return str(obj.get("metadata", {}).get("annotations", {}).get("rig/" + key, default))


def call(method: str, path: str, body: Object | None = None) -> Object:
    """Returns the answer, which is empty if the object is missing, exists already or was replaced."""
    kind = "application/strategic-merge-patch+json" if method == "PATCH" else "application/json"
    for attempt in range(5):
        time.sleep(attempt / 2)
        if attempt or not hasattr(local, "connection"):
            local.connection = http.client.HTTPSConnection(HOST, 6443, context=TLS, timeout=60)
        try:
            local.connection.request(method, path, body and json.dumps(body), AUTH | {"Content-Type": kind})
            response = local.connection.getresponse()
            text = response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            text = repr(error)
            continue
        if response.status < 300:
            return dict(json.loads(text))
        if response.status in (404, 409) or "metadata.uid" in text:
            return {}
    raise RuntimeError(f"{method} {path}: {text}")


def get(ip: str, port: int, path: str, timeout: float) -> tuple[int, str]:
    """Asks a pod on a new connection. The status is 0 if it does not answer."""
    connection = http.client.HTTPConnection(ip, port, timeout=min(timeout, 2))
    try:
        connection.connect()
        connection.sock.settimeout(timeout)
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, response.read().decode().strip()
    except (OSError, http.client.HTTPException) as error:
        return 0, str(error)
    finally:
        connection.close()


class Watch:
    """The current objects of one kind, by UID."""

    def __init__(self, path: str) -> None:
        self.objects: dict[str, Object] = {}
        spawn(self.follow, path)

    def follow(self, path: str) -> None:
        while True:
            listed = call("GET", path)
            self.objects = {o["metadata"]["uid"]: o for o in listed["items"]}
            connection = http.client.HTTPSConnection(HOST, 6443, context=TLS)
            connection.request(
                "GET", f"{path}?watch=1&resourceVersion={listed['metadata']['resourceVersion']}", headers=AUTH
            )
            for event in map(json.loads, connection.getresponse()):
                if event["type"] == "DELETED":
                    self.objects.pop(event["object"]["metadata"]["uid"], None)
                elif event["type"] != "ERROR":
                    self.objects[event["object"]["metadata"]["uid"]] = event["object"]

    def within(self, namespace: str) -> list[Object]:
        return [o for o in list(self.objects.values()) if o["metadata"].get("namespace") == namespace]

    def named(self, name: str) -> Object:
        return next((o for o in list(self.objects.values()) if o["metadata"]["name"] == name), {})


def endpoints(slices: Watch, namespace: str, service: str, hostname: str = "") -> list[str]:
    """Returns the addresses that the EndpointSlice controller marks as ready, of all pods or of the named one."""
    own = [s for s in slices.within(namespace) if s["metadata"]["labels"].get("kubernetes.io/service-name") == service]
    ready = [e for s in own for e in s.get("endpoints") or [] if e["conditions"].get("ready", True)]
    return sorted({e["addresses"][0] for e in ready if not hostname or e.get("hostname") == hostname})
