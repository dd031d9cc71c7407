"""Cases for the commands that create, test and apply a project folder."""

import json
import re
import time
from pathlib import Path
from typing import Any

import messages
from cases import Cost, case, check
from data import OVERFLOW, TANK, tank_rules
from lab import Lab, fastest
from processes import execute, postgres_program

KINDS = ["tables", "rules"]
TABLE = """CREATE STREAMING TABLE peak{i} AS SELECT window.start AS start, site, max(level + {offset}) AS peak
    FROM STREAM tank WATERMARK time DELAY OF INTERVAL 5 SECONDS GROUP BY window(time, '1 minute'), site;
"""


def write_project(lab: Lab, kind: str, count: int, edited: bool = False) -> Path:
    """Writes a folder with many tables or rules. An edit changes the first of them."""
    if kind == "tables":
        offsets = [-1 if edited else 0, *range(1, count)]
        lab.write("project/tables.sql", "".join(TABLE.format(i=i, offset=offset) for i, offset in enumerate(offsets)))
    else:
        lab.write("project/rules.yaml", tank_rules(count, OVERFLOW - 1 if edited else OVERFLOW))
    return lab.write("project/streams.sql", TANK).parent


@case("`check`, {}", "declaration", each=KINDS)
def check_project(lab: Lab, kind: str) -> Cost:
    count = lab.size(10)
    project = write_project(lab, kind, count)
    return Cost(count, lab.query(lambda: lab.cli(None, "check", project))[0])


@case("`apply`, new {}", "declaration", each=KINDS)
def apply(lab: Lab, kind: str) -> Cost:
    count = lab.size(10)
    node = lab.node()
    ours = lab.total(lambda: lab.cli(node, "apply", write_project(lab, kind, count)), node)

    lab.cli(node, "export", "config", "exported")
    declared = "".join(path.read_text() for path in (lab.folder / "exported").glob("*.*"))
    check(len(set(re.findall(r"\b(?:peak|Overflow)\d+", declared))), count)
    return Cost(count, ours)


@case("`apply`, one of the {} edited", "declaration", each=KINDS)
def edit(lab: Lab, kind: str) -> Cost:
    count = lab.size(10)
    node = lab.node()
    lab.cli(node, "apply", write_project(lab, kind, count))

    project = write_project(lab, kind, count, edited=True)
    report: list[str] = []
    ours = lab.total(lambda: report.append(lab.cli(node, "apply", project, "--yes")), node)
    check(set(re.findall(r"\b(?:peak|Overflow)(\d+)", report[0])), {"0"})
    return Cost(count, ours)


def rule_test(name: str, devices: int, minutes: int) -> dict[str, Any]:
    """A test in which the first device overflows in the last minute."""
    series = [
        {"series": f'tank:level{{device="tank-{i}",site="yard"}}', "values": f"{i % 9}x{minutes - 1} {0 if i else 5 * OVERFLOW}"}
        for i in range(devices)
    ]
    before = {"eval_time": f"{minutes - 1}m", "alertname": "Overflow0", "exp_alerts": []}
    after = before | {"eval_time": f"{minutes}m", "exp_alerts": [{"exp_labels": {"device": "tank-0"}}]}
    return {"name": name, "interval": "1m", "input_series": series, "alert_rule_test": [before, after]}


def run_tests(lab: Lab, tests: list[dict[str, Any]]) -> float:
    write_project(lab, "rules", 10)
    path = lab.write("project/tests.yaml", {"tests": tests})
    return lab.query(lambda: lab.cli(None, "test", path))[0]


@case("`test`, many cases", "case")
def many_tests(lab: Lab) -> Cost:
    count = lab.size(10)
    return Cost(count, run_tests(lab, [rule_test(f"case {i}", devices=2, minutes=20) for i in range(count)]))


@case("`test`, long series", "row")
def long_test(lab: Lab) -> Cost:
    devices, minutes = 50, lab.size(144)
    return Cost(devices * minutes, run_tests(lab, [rule_test("days", devices, minutes)]))


@case("`discover`, {}", "message", each=["100 devices", "10 messages per device"])
def discover(lab: Lab, fleet: str) -> Cost:
    count = lab.rows // 5
    devices = 100 if fleet == "100 devices" else count // 10
    now = time.strftime("%FT%TZ", time.gmtime())
    lines = [
        json.dumps({"time": now, "topic": topic, "qos": 1, "payload": payload.decode()}) + "\n"
        for topic, payload in messages.generate(lab.reference, "json", count, devices)
    ]
    recording = lab.write("recording.jsonl", "".join(lines))

    ours = lab.total(lambda: lab.cli(None, "discover", recording, "project"))
    sql = (lab.folder / "project/pipeline.sql").read_text()
    # Of a long recording, discover reads all messages but analyzes only a sample.
    check([f" messages on {devices} topics" in sql, sql.count("CREATE STREAM ")], [True, 1])
    return Cost(count, ours)


@case("start of the CLI", "call", "psql")
def startup(lab: Lab) -> Cost:
    return Cost(1, lab.startup, fastest(lambda: execute([postgres_program("psql"), "--version"], lab.folder)[0]))
