"""Runs the Nexmark queries with the programs in $BIN, and checks their rows against DuckDB.

Prints a line per query and size. The exit status is 0 only if every query is accepted and equal.
"""

import argparse
import os
import statistics
import sys
import tempfile
import time
from pathlib import Path

import engines
from check import Reference
from generate import generate

QUERIES = Path(__file__).with_name("queries")


def measure(
    builds: list[Path], query: Path, data: Path, reference: Reference, node: bool, repeat: int
) -> tuple[list[engines.Usage], str]:
    """Runs the builds in turn. Returns the cheapest run of each, and how the rows of the last one compare."""
    engine = engines.node if node else engines.replay
    with tempfile.NamedTemporaryFile(suffix=".csv") as file:
        engines.signalbox(builds[-1], "check", engines.SCHEMA, query)
        rounds = [[engine(build, query, data, Path(file.name)) for build in builds] for _ in range(repeat)]
        rows, missing, surplus = reference.compare(query.stem[:3], Path(file.name))
    verdict = f"equal, {rows} rows" if missing == surplus == 0 else f"{missing} missing, {surplus} surplus"
    return [min(runs) for runs in zip(*rounds)], verdict


def report(builds: list[Path], names: list[str], data: Path, events: int, node: bool, repeat: int) -> int:
    """Prints a line per query, and returns how many failed."""
    reference = Reference(data)
    failures = 0
    ratios: list[float] = []
    for name in names:
        try:
            usages, verdict = measure(builds, QUERIES / f"{name}.sql", data, reference, node, repeat)
        except engines.Failed as error:
            print(f"{name}\t{events}\tfailed: {error}", flush=True)
            failures += 1
            continue
        cpu = " -> ".join(f"{usage.cpu_seconds / events * 1e6:.2f}" for usage in usages)
        memory = " -> ".join(f"{usage.peak_mib:.0f}" for usage in usages)
        print(f"{name}\t{events}\t{cpu}\t{memory}\t{verdict} {usages[-1].note}".rstrip(), flush=True)
        failures += not verdict.startswith("equal")
        ratios.append(usages[-1].cpu_seconds / usages[0].cpu_seconds)
    if len(builds) > 1 and ratios:
        print(f"CPU time against {builds[0]}: {statistics.geometric_mean(ratios):.2f} (geometric mean)")
    return failures


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("queries", nargs="*", help="such as q05 or q05-join; default: all")
    parser.add_argument("--events", type=int, action="append", help="repeatable; default: 100000 and 1000000")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--repeat", type=int, default=1, help="report the cheapest of this many runs")
    parser.add_argument("--node", action="store_true", help="use an agent and a node instead of replay")
    parser.add_argument("--data", type=Path, help="keep inputs here; --node needs them to be less than a day old")
    parser.add_argument("--against", type=Path, help="folder with the programs of another build, to run in turn")
    args = parser.parse_args()
    builds = [path.resolve() for path in (args.against, Path(os.environ.get("BIN", "bin"))) if path]
    names = args.queries or sorted(file.stem for file in QUERIES.glob("*.sql"))
    failures = 0
    print("query\tevents\tus_per_event\tpeak_mib\tresult")
    with tempfile.TemporaryDirectory() as temp:
        for events in args.events or (100_000, 1_000_000):
            data = (args.data or Path(temp)) / f"{events}-{args.seed}"
            if not (data / "label.csv").exists():
                generate(data, events, args.seed, start=(int(time.time()) - events // 1000 - 60) // 600 * 600)
            failures += report(builds, names, data, events, args.node, args.repeat)
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
