"""Cases that grow with the devices or the rules of a running fleet."""

import json
import signal

from cases import Cost, case, check, wait_for
from data import TANK, tank_lines, tank_rules
from lab import Lab, write_lines
from processes import Node

ROUNDS = 3
TABLES = """
CREATE STREAMING TABLE latest OPTIONS (mode 'update', state_ttl '30 days') AS
  SELECT device, max(time) AS time, max_by(level, time) AS level, max_by(lat, time) AS lat, max_by(lon, time) AS lon
  FROM STREAM tank GROUP BY device;
CREATE STREAMING TABLE minutely OPTIONS (mode 'update') AS
  SELECT window.start AS start, device, avg(level) AS level, count(*) AS n
  FROM STREAM tank WATERMARK time DELAY OF INTERVAL 5 SECONDS GROUP BY window(time, '1 minute'), device;
"""
COUNTED = "SELECT sum(n) FROM minutely"
MAX_MARKERS = 25_000


class Fleet:
    """A node with rules on the narrow stream, and its agent."""

    def __init__(self, lab: Lab, rules: int, tables: str = "") -> None:
        self.seed = lab.seed
        self.node = lab.node(TANK + tables)
        lab.cli(self.node, "apply", lab.write("rules.yaml", tank_rules(rules)))
        self.agent = lab.agent(self.node)
        self.sent = 0

    def send(self, devices: int, rounds: int, overflowing: int) -> None:
        write_lines(self.agent, tank_lines(devices, rounds, overflowing, self.seed))
        self.sent += devices * rounds
        self.node.wait_for_readings(self.sent)


def overflows(node: Node) -> int:
    return sum(alert["state"] == "firing" and "Overflow" in json.dumps(alert) for alert in node.get("/v1/alerts")["alerts"])


@case("alert rules", "rule and reading")
def rules(lab: Lab) -> Cost:
    count, devices, rounds, overflowing = lab.size(10), 2000, 20, 5
    fleet = Fleet(lab, count)
    fleet.send(devices, 1, overflowing)  # creates the state of each rule and device

    ours = lab.total(lambda: fleet.send(devices, rounds, overflowing), fleet.node)
    check(overflows(fleet.node), count * overflowing)
    return Cost(count * devices * rounds, ours)


@case("alert storm", "alert")
def storm(lab: Lab) -> Cost:
    devices = lab.size(2000)
    fleet = Fleet(lab, 1)
    ours = lab.total(lambda: fleet.send(devices, 1, overflowing=devices), fleet.node)
    check(overflows(fleet.node), devices)
    return Cost(devices, ours)


def node_with_tables(lab: Lab, devices: int) -> Node:
    """Returns a node that has tables for the web UI, and an alert for every tenth device."""
    fleet = Fleet(lab, 1, TABLES)
    fleet.send(devices, ROUNDS, devices // 10)
    fleet.agent.stop()
    wait_for("the tables", lambda: fleet.node.rows(COUNTED) == [[devices * ROUNDS]])
    return fleet.node


@case("web UI, {}", "device", each=["status", "alerts", "map", "table cards", "chart"])
def web_ui(lab: Lab, view: str) -> Cost:
    devices = lab.size(2000)
    node = node_with_tables(lab, devices)
    last_day = {"from": "24h", "range": "default"}

    def load() -> None:
        match view:
            case "status":
                node.get("/v1/tables")
                check(node.get("/v1/status")["readings"]["applied"], devices * ROUNDS)
            case "alerts":
                check(overflows(node), devices // 10)
            case "map":
                sql = f"SELECT device, round(lat, 5), round(lon, 5), level FROM latest WHERE lat IS NOT NULL LIMIT {MAX_MARKERS}"
                check(len(node.rows(sql)), min(devices, MAX_MARKERS))
            case "table cards":
                for table in "latest ORDER BY device", "minutely ORDER BY start DESC, device":
                    card = node.get("/v1/query", q=f"SELECT * FROM {table} LIMIT 8", describe="true", **last_day)
                    check(len(card["rows"]), 8)
            case "chart":
                sql = "SELECT start, device, level FROM minutely"
                chart = node.get("/v1/query", q=sql, format="chart", width="600", **last_day)
                check(bool(chart["series"]), True)

    return Cost(devices, lab.query(load, node)[0])


@case("restart after a crash", "device")
def crash(lab: Lab) -> Cost:
    devices = lab.size(2000)
    node_with_tables(lab, devices).stop(signal.SIGKILL)

    node = lab.node()
    ours = node.settle()
    check(node.rows(COUNTED), [[devices * ROUNDS]])
    check(overflows(node), devices // 10)
    return Cost(devices, ours)
