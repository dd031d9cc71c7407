"""Times each interface of the programs in $BIN at two sizes, beside a peer, and prints a Markdown table.

The exit status is 0 only if every case runs and gives the right answer.
"""

import argparse
import importlib
import itertools
import os
import re
import signal
import statistics
import sys
import tempfile
from pathlib import Path

from cases import CASES, Case, Cost, Failed
from lab import Lab

MODULES = ["files", "queries", "reference_data", "ingest", "fleet", "projects"]

# A case is superlinear if its cost per unit grows by over MAX_GROWTH, and not because of noise: the small run may have
# been too fast by NOISE_SECONDS, and a large one below MIN_SECONDS proves nothing.
MAX_GROWTH = 1.5
NOISE_SECONDS = 0.003
MIN_SECONDS = 0.05


def is_superlinear(small: Cost, large: Cost) -> bool:
    allowed = MAX_GROWTH * (small.ours + NOISE_SECONDS) * large.units / small.units
    return large.ours > max(allowed, MIN_SECONDS)


def figure(x: float) -> str:
    return f"{x:,.0f}" if x >= 10 else f"{x:.1f}" if x >= 1 else f"{x:.2f}"


def print_row(*cells: str) -> None:
    print("|", " | ".join(cells), "|", flush=True)


def measure(case: Case, lab: Lab) -> Cost:
    with lab.case():
        return case.function(lab, *case.arguments)


def report(cases: list[Case], labs: list[Lab]) -> int:
    """Prints the table, and returns how many cases failed."""
    print_row("Interface", "Unit", "Small, µs", "Large, µs", "Growth", "Peer", "÷ peer")
    print("|---" * 7 + "|")

    failures = 0
    ratios = []
    for case in cases:
        try:
            small, large = [measure(case, lab) for lab in labs]
        except (Failed, OSError) as error:
            print_row(case.name, case.unit, "failed", "", "", "", "")
            print(f"{case.name}: {str(error).strip()}", file=sys.stderr)
            failures += 1
            continue

        micros = [cost.ours / cost.units * 1e6 for cost in (small, large)]
        growth = f"{micros[1] / micros[0]:.1f}"
        if is_superlinear(small, large):
            growth = f"**{growth}**"
        if case.peer:
            ratios.append(large.ours / large.peer)
        print_row(case.name, case.unit, *map(figure, micros), growth, case.peer, figure(ratios[-1]) if case.peer else "")

    if ratios:
        print_row("geometric mean", "", "", "", "", "", figure(statistics.geometric_mean(ratios)))
    return failures


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", default="", metavar="REGEX", help="run the cases whose names match")
    parser.add_argument("--scale", type=float, default=1, help="multiply both sizes")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--port", type=int, default=27400, help="the first of about 300 loopback ports")
    args = parser.parse_args()

    for name in MODULES:
        importlib.import_module(name)  # registers its cases
    cases = [case for case in CASES if re.search(args.only, case.name.replace("`", ""))]
    if not cases:
        parser.error("no case matches --only")

    # The user's own settings, such as a token, must not reach the programs.
    for name in [name for name in os.environ if name.startswith("SIGNALBOX_")]:
        del os.environ[name]
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the servers are stopped

    programs = Path(os.environ.get("BIN", "bin")).resolve()
    ports = itertools.count(args.port)
    with tempfile.TemporaryDirectory() as temp:
        os.chmod(temp, 0o755)  # under root, PostgreSQL runs as another user
        small, large = [Lab(programs, Path(temp, str(factor)), ports, args.scale, factor, args.seed) for factor in (1, 10)]
        with small.shared_cleanup, large.shared_cleanup:
            return 1 if report(cases, [small, large]) else 0


if __name__ == "__main__":
    sys.exit(main())
