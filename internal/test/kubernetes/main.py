"""Runs the scenarios in its arguments, or all, and checks what must hold after each. .ci/manifests starts it."""

import os
import sys
from concurrent.futures import ThreadPoolExecutor

from scenarios import SCENARIOS, Promise
from trial import Failure, Trial


def tolerates_a_failure(t: Trial) -> bool:
    return "1 more voter failure" in t.clatter("status")[1]


def run(name: str) -> bool:
    function, promise = SCENARIOS[name]
    t, problem = Trial(name), ""
    try:
        function(t)
        t.require(t.setbacks <= (1 if t.backed_up else 0), "acknowledged writes were lost")
        t.require(not t.lost_backed_up, "writes were lost that a backup had")
        t.require(not t.repeated, "writes were applied twice")
        t.require(promise is Promise.RECOVERS or not t.failed, "requests failed")
        t.require(promise is Promise.RECOVERS or not t.unserved, "the Service had no ready pod")
        t.require(
            not t.acknowledged or t.within(30, lambda: tolerates_a_failure(t)),
            "the cluster tolerates no failure at the end",
        )
    except Failure as failure:
        problem = str(failure).replace("\n", " ")
        t.diagnose()
    except Exception as error:  # noqa: BLE001 (the other scenarios go on)
        problem = f"error in the rig: {error!r}"
    figures = f"{t.acknowledged} writes, {t.setbacks} setbacks, {t.failed} failed, longest outage {t.outage():.1f} s"
    line = f"{'FAIL' if problem else 'ok  '} {name}: " + "; ".join(filter(None, [problem, figures, *t.notes]))
    t.say(line)
    print(line + "\n", end="", flush=True)
    t.close()
    return not problem


def main() -> None:
    names = sys.argv[1:] or list(SCENARIOS)
    if unknown := set(names) - set(SCENARIOS):
        sys.exit(f"unknown: {' '.join(unknown)}; the scenarios are: {' '.join(SCENARIOS)}")
    with ThreadPoolExecutor(int(os.environ.get("JOBS", "3"))) as pool:
        results = list(pool.map(run, names))
    print(f"{sum(results)} passed, {results.count(False)} failed")
    sys.exit(not all(results))


if __name__ == "__main__":
    main()
