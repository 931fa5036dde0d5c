"""scenarios.py AGENT [QUEUE=MAX_HUNG]... is the Python worker of scenarios_test.go, or of hung_test.go."""

import asyncio
import sys
import threading
import time
from contextlib import suppress

import clatter

client = clatter.Client(sys.argv[1], ttl=0 if sys.argv[2:] else 600)


class Odd(BaseException):
    def __repr__(self) -> str:
        raise ValueError


def handle(task: clatter.Task) -> object:
    run = int(client.call("AddCounter", name=task.task_id, delta=1)["value"])
    match task.payload:
        case "fail":
            raise RuntimeError("planned")
        case "dead":
            raise clatter.Dead("planned \ud800")
        case "exit":
            sys.exit(2)
        case "abort":
            raise asyncio.CancelledError
        case "odd":
            raise Odd
        case "hang":
            while client.call("GetCounter", name="released")["value"] == "0":
                time.sleep(0.5)
        case "discard":
            raise clatter.Discard("planned")
        case "snooze" if run < 3:
            raise clatter.Snooze(0.01)
        case "finish":
            task.call("FinishTask", reservation=task.id, dead="planned")
        case "unencodable":
            return object()
        case "large":
            return "x" * 100_000
        case "huge":
            return "x" * 20_000_000
        case "wait":
            task.sleep(3600)
        case "late":
            with suppress(clatter.Stopped):
                task.sleep(3600)
        case "drain":
            while not task.closing:
                task.sleep(0.05)
            with client.lock("drain"):
                pass
    return "ok"


for queue, limit in (arg.split("=") for arg in sys.argv[2:]):
    threading.Thread(target=client.work, args=(queue, handle), kwargs={"max_hung": int(limit)} if limit else {}).start()
threading.Thread(target=client.work, args=("timed", handle, 1)).start()
threading.Thread(target=client.work, args=("plain", handle)).start()
client.work("plain", handle)
