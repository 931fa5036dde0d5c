"""A stand-in for CoreDNS, which answers from the real EndpointSlices."""

import random
import socket
import struct
import time

from kube import HOST, Watch, endpoints, note, now


def serve(namespaces: Watch, slices: Watch) -> None:
    """Answers for [POD.]SERVICE.NAMESPACE.svc.cluster.local as two replicas would, each with its own cache."""
    caches: list[dict[tuple[str, int], tuple[float, list[str]]]] = [{}, {}]
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind((HOST, 53))
    while True:
        query, client = server.recvfrom(1500)
        labels, at = [], 12
        while length := query[at]:
            labels.append(query[at + 1 : at + 1 + length].decode().lower())
            at += 1 + length
        kind = int.from_bytes(query[at + 1 : at + 3], "big")
        addresses: list[str] = []
        expires, moment = 0.0, time.monotonic()
        if len(labels) in (5, 6) and labels[-3:] == ["svc", "cluster", "local"]:
            name = ".".join(labels[:-3])
            hostname, service, namespace = ["", *labels][-6:-3]
            cache = random.choice(caches)
            expires, addresses = cache.get((name, kind), (0.0, []))
            if expires <= moment:
                expires = moment + float(note(namespaces.named(namespace), "dns-ttl", "30"))
                addresses = endpoints(slices, namespace, service, hostname)
                cache[name, kind] = expires, addresses
            if kind == 1:
                print(now(), "dns", name, client[0], "gets", *addresses, flush=True)
        answers = random.sample(addresses, len(addresses)) if kind == 1 else []
        header = query[:2] + struct.pack("!5H", 0x8580 if addresses else 0x8583, 1, len(answers), 0, 0)
        records = [struct.pack("!3HIH", 0xC00C, 1, 1, int(expires - moment), 4) + socket.inet_aton(a) for a in answers]
        server.sendto(header + query[12 : at + 5] + b"".join(records), client)
