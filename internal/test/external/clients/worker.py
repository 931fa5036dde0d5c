"""worker.py DIR TOKEN AGENT... uses the client in every way at once, until its input ends. See record_test.go."""

import os
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path

import clatter

directory = Path(sys.argv[1])
client = clatter.Client(*sys.argv[3:], token=sys.argv[2], ttl=3)
output = os.open(directory / "record", os.O_WRONLY | os.O_APPEND)


def record(*words: object) -> None:
    os.write(output, " ".join(["py", *map(str, words)]).encode() + b"\n")


def use(lease: clatter.Lease, kind: str, name: str) -> None:
    """Use a lease briefly, or for as long as the test wants and the client allows."""
    try:
        while True:
            lease.sleep(0.05)
            record("checks", name, lease.token)
            if lease.valid:
                record("holds", name, lease.token)
            if not (directory / "keep-py").exists() or (kind == "task" and lease.closing):
                return
            record("keeps", kind, lease.id)
    finally:
        record("leaves", kind, lease.id)


def lock() -> None:
    while not done.is_set():
        with suppress(clatter.Stopped), client.lock("lock") as hold:
            use(hold, "lock", "lock")


def lead() -> None:
    while not done.is_set():
        client.lead("election", lambda hold: use(hold, "election", "election"))


def handle(task: clatter.Task) -> object:
    if task.payload["Fails"] and task.attempt == 1:
        raise RuntimeError("a planned failure")
    use(task, "task", task.task_id)
    record("completes", task.payload["Name"], task.task_id)
    return {"by": "py"}


def submit() -> None:
    n = 0
    while not (directory / "drain").exists():
        n += 1
        record("submits", f"py-{n}", client.submit("jobs", {"Name": f"py-{n}", "Fails": n % 5 == 0}))
        time.sleep(0.1)
    record("drains", "-", "-")


def watch() -> None:
    for changes in client.watch("sequence/"):
        for key in changes:
            record("sees", key, "-")


threading.excepthook = lambda crash: record("crashes", "-", repr(crash.exc_value))
done = threading.Event()
for job in (lock, lead, submit, watch, lambda: client.work("jobs", handle)):
    threading.Thread(target=job).start()
sys.stdin.read()
done.set()
client.close()
