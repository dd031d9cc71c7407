"""The seeded inputs. DuckDB generates them, and is the reference for answers and times."""

import random
import time
from pathlib import Path
from typing import Any

import duckdb

DEVICES = 1000
GAUGES = [f"gauge{i}" for i in range(16)]
COUNTERS = [f"counter{i}" for i in range(6)]
TYPES = (
    {"time": "TIMESTAMP", "device": "STRING", "site": "STRING", "serial": "BIGINT", "mode": "STRING"}
    | dict.fromkeys(GAUGES, "DOUBLE")
    | dict.fromkeys(COUNTERS, "BIGINT")
    | {"healthy": "BOOLEAN", "remark": "STRING", "details": "STRING"}
)
COLUMNS = ", ".join(f"{name} {kind}" for name, kind in TYPES.items())

# The wide stream, a summary of its rows that two copies must agree on, and a table on it.
MACHINE = f"CREATE STREAM machine ({COLUMNS}) OPTIONS (key 'device');"
SUMMARY = """SELECT count(*), sum(serial), count(gauge7), sum(gauge7), sum(counter3), sum(length(remark)),
    sum(length(details)) FROM """
HOURLY = """SELECT window.start AS start, site, count(*) AS n, avg(gauge0) AS mean, max(gauge1) AS peak, sum(counter0) AS total
    FROM STREAM machine WATERMARK time DELAY OF INTERVAL 1 MINUTE GROUP BY window(time, '1 hour'), site"""
HOURLY_IN_DUCKDB = """SELECT date_trunc('hour', time) AS start, site, count(*) AS n, avg(gauge0) AS mean, max(gauge1) AS peak,
    sum(counter0) AS total FROM {} GROUP BY ALL"""
HOURLY_SUMMARY = "SELECT count(*), sum(n), sum(mean), sum(peak), sum(total) FROM "

# The narrow stream, for cases that grow by devices, tables or rules.
TANK = """CREATE STREAM tank (time TIMESTAMP, device STRING, site STRING, level DOUBLE, lat DOUBLE, lon DOUBLE)
    OPTIONS (key 'device');"""
OVERFLOW = 1000  # the lowest threshold of the rules


class Reference:
    """A database whose table `machine` has a reading per device and minute, from `start` on."""

    def __init__(self, path: Path, rows: int, seed: int) -> None:
        self.start = (int(time.time()) // 86400 - 10) * 86400
        self.db = duckdb.connect(path, config={"threads": 1, "autoinstall_known_extensions": False})
        self.db.execute(f"""
            SET enable_progress_bar = false;
            SET TimeZone = 'UTC';
            CREATE MACRO draw(i, label, n) AS (hash(concat_ws(' ', {seed}, label, i)) % n)::BIGINT;
            CREATE MACRO sparse(i, label, n) AS if(draw(i, 'has ' || label, 5) > 0, draw(i, label, n), NULL);
            CREATE MACRO device_id(i) AS 'unit-' || left(md5(i::VARCHAR), 12)""")

        numbers = [f"sparse(i, '{name}', 100000) / 100" for name in GAUGES]
        numbers += [f"sparse(i, '{name}', {10**digits})" for digits, name in enumerate(COUNTERS, 1)]
        self.db.execute(f"""
            CREATE TABLE machine ({COLUMNS});
            INSERT INTO machine SELECT
                epoch_ms(({self.start} + i // {DEVICES} * 60) * 1000 + draw(i, 'jitter', 50000)),
                device_id(i % {DEVICES}), 'site-' || i % 20, i, ['on', 'off', 'standby', 'error'][1 + draw(i, 'mode', 4)],
                {", ".join(numbers)},
                draw(i, 'healthy', 9) > 0,
                'order ' || md5('order' || i)
                    || repeat(' filter ' || draw(i, 'filter', 1000) || ' rinsed;', 2 + draw(i, 'times', 8)),
                to_json({{
                    firmware: '4.' || draw(i, 'firmware', 9),
                    fan: {{speed: draw(i, 'speed', 3000), volts: [draw(i, phase, 400) FOR phase IN ['u', 'v', 'w']]}},
                    request: md5('request' || i)}})
            FROM range({rows}) AS serials(i) ORDER BY 1;
            CHECKPOINT""")

    def rows(self, sql: str) -> list[tuple[Any, ...]]:
        return self.db.execute(sql).fetchall()

    def seconds(self, sql: str) -> float:
        before = time.process_time()
        self.rows(sql)
        return time.process_time() - before

    def lines(self, nanoseconds: str) -> list[str]:
        """Returns the readings in line protocol, with the timestamps of an expression."""
        formats = {"BIGINT": "{} || 'i'", "STRING": "to_json({})"}
        fields = [f"'{name}=' || " + formats.get(kind, "{}").format(name) for name, kind in list(TYPES.items())[3:]]
        rows = self.rows(f"SELECT device, site, concat_ws(',', {', '.join(fields)}), {nanoseconds} FROM machine")
        return [f"machine,device={device},site={site} {values} {at}" for device, site, values, at in rows]


def reader(path: Path) -> str:
    """How DuckDB reads a file of wide readings. It gets the types, as Signalbox does, and so has none to guess."""
    return {
        ".csv": f"read_csv('{path}', auto_detect = false, header = true, columns = {TYPES})",
        ".jsonl": f"read_ndjson('{path}', columns = {TYPES})",
        ".parquet": f"read_parquet('{path}')",
    }[path.suffix]


def tank_lines(devices: int, rounds: int, overflowing: int, seed: int) -> list[str]:
    """Readings of the last tenth of a second. The first `overflowing` devices fire every rule."""
    draw = random.Random(seed).uniform
    now = time.time_ns()
    lines = []
    for age in reversed(range(rounds)):
        for i in range(devices):
            level = draw(0, 900) + (10 * OVERFLOW if i < overflowing else 0)
            fields = f"level={level:.1f},lat={draw(48, 49):.5f},lon={draw(11, 12):.5f}"
            lines.append(f"tank,device=tank-{i:06},site=site-{i % 20} {fields} {now - age * 10**8 // rounds}")
    return lines


def tank_rules(count: int, first_threshold: int = OVERFLOW) -> dict[str, Any]:
    thresholds = [first_threshold, *range(OVERFLOW + 1, OVERFLOW + count)]
    common = {"from": "tank", "by": ["device"], "value": "level"}
    annotations = {"summary": "{{ $labels.device }} is filled to {{ $value }}"}
    rules = [
        {"alert": f"Overflow{i}", "expr": f"level > {threshold} AND site <> 'lab-{i}'", "annotations": annotations} | common
        for i, threshold in enumerate(thresholds)
    ]
    return {"groups": [{"name": "tanks", "rules": rules}]}
