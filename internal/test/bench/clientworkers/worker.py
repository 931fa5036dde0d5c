"""worker.py URL QUEUE WORKERS TASKS handles the tasks in threads, and prints their rate after the first sixth."""

import itertools
import sys
import threading
import time

import clatter

client, queue = clatter.Client(sys.argv[1]), sys.argv[2]
workers, tasks = int(sys.argv[3]), int(sys.argv[4])
counter, times = itertools.count(1), {}


def handle(task):
    n = next(counter)
    times[n] = time.monotonic()
    if n == tasks:
        client.close()


threads = [threading.Thread(target=client.work, args=(queue, handle)) for _ in range(workers)]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
print((tasks - tasks // 6) / (times[tasks] - times[tasks // 6]))
