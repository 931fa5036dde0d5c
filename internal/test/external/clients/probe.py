"""probe.py CASE NAME TTL_MS AGENT... uses one feature of the client, and prints what it sees."""

import json
import os
import ssl
import sys
from contextlib import suppress

import clatter

case, name, ttl_ms, *agents = sys.argv[1:]
tls = ssl.create_default_context(cafile=os.environ["PROBE_CA"]) if "PROBE_CA" in os.environ else None
client = clatter.Client(*agents, token="0123456789abcdef", tls=tls, ttl=int(ttl_ms) / 1000)


def await_stop(lease: clatter.Lease) -> None:
    print("has", lease.token)
    try:
        lease.sleep(3600)
    finally:
        print("stops", lease.reason, "valid" if lease.valid else "invalid")


def handle(task: clatter.Task) -> object:
    if task.payload == "wait":
        await_stop(task)
    return clatter.RawJSON(task.payload_json)


try:
    match case:
        case "lock":
            with client.lock(name) as hold, suppress(clatter.Stopped):
                await_stop(hold)
            print("released")
        case "try":
            with client.lock(name, waitMs=0):
                print("has")
        case "lead":
            client.lead(name, await_stop)
        case "work":
            client.work(name, handle)
        case "submit":
            print(client.submit(name, clatter.RawJSON(os.environ["PROBE_PAYLOAD"])))
        case "result":
            print(client.call("WaitTask", queue=name, id="d1")["state"])
        case "watch":
            for changes in client.watch(name):
                print(json.dumps({key: None if value is None else value.decode() for key, value in changes.items()}))
except clatter.Stopped:
    print("stopped")
except clatter.Error as error:
    print("fails", error.reason, error.outcome)
