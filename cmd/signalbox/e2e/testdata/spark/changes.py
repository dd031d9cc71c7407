"""changes.py JOBS CASSANDRA: takes the streaming jobs of TestChangesOnSpark through upgrades, edits and lost files.

All runs share one JVM, which takes longer to start than they do.
"""
import importlib
import io
import shutil
import sys
import time
from contextlib import redirect_stderr, redirect_stdout
from datetime import datetime, timedelta, timezone
from itertools import count
from pathlib import Path
from unittest.mock import patch

import duckdb

folder, host = Path.cwd(), sys.argv[2]
sys.path.insert(0, sys.argv[1])
jobs = {name: importlib.import_module(name) for name in ("released", "upgraded", "edited")}
job = jobs["edited"]
spark = job.live_session()
spark.conf.set("spark.sql.streaming.fileSource.log.compactInterval", 2)
cassandra = job.Cassandra(spark, host, "fleet")
entries = count(1)

OPEN = datetime.now(timezone.utc) + timedelta(hours=1)  # in rows that stay open throughout
CLOSED = (OPEN - timedelta(days=45)).replace(day=5, hour=10)  # no window reaches into a date without files
OLDER = (CLOSED - timedelta(days=10)).replace(day=5)
MONTHS = {f"{OPEN:%Y-%m}": "open", f"{CLOSED:%Y-%m}": "closed", f"{OLDER:%Y-%m}": "older"}


def archive(region: str, at: datetime, site: str, wh: int, others: int = 0) -> Path:
    """Adds a file with one reading of the meter that is named after its site, and some empty ones."""
    entry = next(entries)
    file = folder / f"{region}/meter/date={at.date()}/{1:010}-{entry:012}-{entry:012}-00000000.parquet"
    file.parent.mkdir(parents=True, exist_ok=True)
    duckdb.sql(f"""COPY (SELECT to_timestamp({int(at.timestamp())}) AS time, if(n = 0, '{site}', 'idle' || n) AS meter,
        '{site}' AS site, if(n = 0, {wh}, 0)::BIGINT AS wh FROM range({others + 1}) t(n)) TO 'new' (FORMAT parquet)""")
    return Path("new").rename(file)


def run(name: str, tables: str, *args: str, says: str = "", fails: bool = False) -> None:
    sys.argv = [name, *(f"--table={table}" for table in tables.split()), "--once", "--checkpoint", "check point",
                "--cassandra", host, "--keyspace", "fleet", *args]
    printed, problem = io.StringIO(), None
    try:
        with redirect_stdout(printed), redirect_stderr(printed):
            jobs[name].main()
    except (SystemExit, ValueError) as end:
        problem = end.args[0] if end.args else None
    for listener in spark.streams._jsqm.listListeners():
        spark.streams._jsqm.removeListener(listener)
    output = f"{printed.getvalue()}{problem or ''}"
    print(sys.argv, output, sep="\n", flush=True)
    assert says in output and bool(problem) == fails, f"{sys.argv}: want {says!r}, got {output[-600:]!r}"


def expect(got: object, want: object) -> None:
    assert got == want, f"got {got}, want {want}"


def bills() -> dict[str, int]:
    return {f"{MONTHS[row['month'][:7]]} {row['site']}": row["cents"] for row in cassandra.select("* FROM fleet.bills")}


def peaks() -> list[str]:
    return sorted(f"{row['wh']} {row.get('site') or ''}".strip() for row in cassandra.select("* FROM fleet.peaks"))


def hours() -> int:
    return sum(row["wh"] for row in cassandra.select("wh FROM fleet.hours"))


def mill() -> dict[str, int]:
    return cassandra.select("wh, total FROM fleet.latest WHERE meter = 'mill'")[0]


def recompute(month: datetime) -> list[str]:
    return ["--recompute", f"{month:%Y-%m}-01", f"{month:%Y-%m}-28"]


# A checkpoint of the last release continues, although a date has expired.
expired = archive("north", OLDER, "mill", 700)
archive("north", OLDER.replace(day=20), "mill", 300)
archive("north", CLOSED, "mill", 200)
archive("north", OPEN, "mill", 1)
archive("the west", OPEN, "lab", 5)
for hour in 3, 4:
    archive("north", OPEN - timedelta(hours=hour), "unpriced", 10)
regions = ["north", "the west"]
run("released", "peaks bills hours latest", *regions)
expired.parent.rename("cold")
archive("the west", OPEN, "mill", 2)
run("upgraded", "", *regions, says="latest keeps a state that lacks the order of arrival")
want = {"older mill": 1000, "closed mill": 200, "open mill": 3, "open lab": 5}
expect((bills(), peaks(), hours(), mill()), (want, ["200", "300", "700"], 1228, {"wh": 2, "total": 1203}))

# A new region adds to open rows and brings its own closed ones. An archive that has moved counts once.
archive("south", CLOSED, "mill", 30)
archive("south", CLOSED, "farm", 40)
archive("south", OPEN, "mill", 4)
Path("the west").rename("west")
regions = ["north", "west", "south"]
run("upgraded", "bills latest", *regions, says="1 closed rows lack the readings of a new archive")
want |= {"closed farm": 40, "open mill": 7}
expect((bills(), mill()["total"]), (want, 1237))

# An edit follows a kill between writing and committing. It replaces only open rows, or is refused.
archive("north", OPEN, "farm", 101)
run("upgraded", "peaks", *regions)
max(folder.glob("check point/peaks/state/*/commits/[0-9]*")).unlink()
archive("north", OPEN, "farm", 102)
run("edited", "latest", *regions, says=f"no longer in file:{expired.parent}", fails=True)
run("edited", "peaks bills hours", *regions)
want = {**want, "open mill": 14, "open farm": 406}
del want["open lab"]
expect((bills(), peaks(), hours()), (want, ["101", "102 farm", "200", "300", "700"], 1435))

# A late reading does not replace a closed row with a partial one.
archive("north", OLDER.replace(day=21), "mill", 9)
run("edited", "bills", *regions, says="1 closed rows lack late readings")
expect(bills(), want)

# Recomputing replaces the rows of a range, if the archives cover it.
run("edited", "bills", *regions, *recompute(OLDER), says="no longer in", fails=True)
run("edited", "peaks bills hours", *regions, *recompute(CLOSED))
want |= {"closed mill": 460, "closed farm": 80}
expect((bills(), peaks(), hours()), (want, ["101", "102 farm", "200 mill", "300", "700"], 1505))

# A deleted checkpoint and an emptied table start from the whole archive, without doubling rows.
shutil.rmtree("check point/peaks")
cassandra.session.execute("TRUNCATE fleet.bills")
run("edited", "peaks bills", *regions)
expect((bills(), peaks()), ({**want, "older mill": 618}, ["101 farm", "102 farm", "200 mill", "300 mill", "700"]))
run("edited", "peaks", *regions, *recompute(OLDER), says="has rows of dates that the archives lack", fails=True)

# With the files back, the refused edit works. Spark reads the largest file first, but the last to arrive counts.
Path("cold").rename(expired.parent)
for wh in 10, 20, 30:
    archive("north", OPEN, "mill", wh, others=wh)
pipeline = job.LivePipeline(regions)
query = pipeline.start("latest", [cassandra], "check point", "1 second")

# A running table finds files in old dates, and Spark's log of files does not grow.
for total in range(1306, 1311):
    deadline = time.monotonic() + 300
    while mill()["total"] < total and query.isActive and time.monotonic() < deadline:
        time.sleep(0.1)
    expect(mill(), {"wh": 30, "total": total})
    query.processAllAvailable()
    archive("north", OLDER, "mill", 1)
query.stop()
logged = job.Checkpoint.load(pipeline.storage, f"file:{folder}/check point/latest/state").run.entries()
assert 0 < len(logged) <= 4, logged

# A table whose last row has left it keeps its state.
archive("north", OPEN, "lab", 1)
run("edited", "frugal", *regions)
expect(cassandra.select("* FROM fleet.frugal"), [])
run("edited", "frugal", *regions, says="frugal continues")

# Windows of 3 and 4 hours meet at noon, and a date means the same day in distant time zones.
coverage = job.Follower(pipeline, job.find(job.LIVE_TABLES, "hours"), [cassandra], "check point").coverage()
period, one_hour, start = coverage.table.period, job.DAY // 24, job.midnight(OLDER.date())
shorter = period._replace(last=period.last.replace(str(4 * one_hour), str(3 * one_hour)))
expect(coverage.common_start(shorter, start + 20 * one_hour), start + 12 * one_hour)
for zone in "+13:00", "-10:00":
    local_day = f"unix_micros(date_trunc('DAY', from_utc_timestamp(_time, '{zone}')))"
    coverage.table = coverage.table._replace(period=period._replace(last=local_day, whole_days=True))
    expect(coverage.of_dates(OLDER.date(), OLDER.date()), (start, start))

# Rows that have expired do not come back. The name of a checkpoint is no pattern.
archive("quiet", OPEN - timedelta(days=100), "mill", 500)
for rows in ["500 mill"], []:
    cassandra.session.execute("TRUNCATE fleet.peaks")
    run("edited", "peaks", "quiet", "--checkpoint", "check[2]")
    expect(peaks(), rows)

# A look lists a few dates of many. Without the modification times of folders, as on S3, it gets to each in turn.
for day in range(100):
    (folder / f"aged/meter/date={OLDER.date() - timedelta(days=day)}").mkdir(parents=True)
listing = job.Listing(pipeline.storage, f"file:{folder}/aged", "meter")
for looks, local in (1, pipeline.storage.local), (100, lambda url: None):
    listing.look(0)
    with (patch.object(pipeline.storage, "local", local),
          patch.object(listing, "update", wraps=listing.update) as update):
        listing.look(0)
        expect(update.call_count, listing.LAST_CHANGED + 1)
        added = archive("aged", OLDER - timedelta(days=30 + looks // 2), "mill", 1)
        assert any(added.name in job.unpack(names) for _ in range(looks) for names in listing.look(0).values())
        for text in "first", "second":
            pipeline.storage.write(f"file:{folder}/through/hadoop", [text])
            expect(pipeline.storage.lines(f"file:{folder}/through/hadoop"), [text])
