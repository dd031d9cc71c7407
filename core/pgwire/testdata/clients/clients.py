"""Asks the same of a server with each client of Python, and prints the answers: clients.py HOST PORT USER DATABASE."""
import asyncio
import datetime
import sys

import adbc_driver_postgresql.dbapi as adbc
import asyncpg
import polars
import psycopg
import psycopg2
import psycopg2.extras
import sqlalchemy as sa

host, port, user, database = sys.argv[1:]
where = dict(host=host, port=port, user=user)
since = datetime.datetime(2026, 1, 5, tzinfo=datetime.timezone.utc)
columns = "time, bus_id, route, passengers, capacity, speed, late, fare, day"


def show(client, what, rows):
    for row in rows:
        print(client, what, [(type(v).__name__, str(v)) for v in row])


def with_psycopg2():
    db = psycopg2.connect(dbname=database, **where)
    db.set_session(readonly=True)
    with db.cursor() as c:
        c.execute(f"SELECT {columns} FROM trips WHERE time >= %s AND bus_id = ANY(%s) ORDER BY time LIMIT 5", (since, ["b01", "b02"]))
        show("psycopg2", "rows", c)
        print("psycopg2", "types", [(d.name, d.type_code) for d in c.description])
    with db.cursor(name="piecewise") as c:
        c.itersize = 100
        c.execute("SELECT bus_id FROM trips ORDER BY time")
        print("psycopg2", "cursor", sum(1 for _ in c))
    with db.cursor(cursor_factory=psycopg2.extras.DictCursor) as c:
        c.execute("SELECT route, avg(passengers) AS mean, sum(passengers), array_agg(capacity ORDER BY capacity) FROM trips GROUP BY route ORDER BY route")
        show("psycopg2", "groups", c)
    db.rollback()
    db.close()


def with_psycopg():
    for binary in (False, True):
        with psycopg.connect(dbname=database, **where) as db, db.cursor(binary=binary) as c:
            c.execute(f"SELECT {columns} FROM trips WHERE time >= %s AND passengers > %s AND bus_id = ANY(%s) ORDER BY time LIMIT 5", (since, 10, ["b01", "b02"]))
            show("psycopg", f"rows binary={binary}", c)
            for _ in range(7):  # then it is prepared
                c.execute("SELECT count(*), avg(speed), 7 / 2, interval '90 minutes', array['a', NULL], 1.5 FROM trips WHERE speed > %s", (3.5,))
            show("psycopg", f"again binary={binary}", c)
            with db.cursor(name="part", binary=binary, scrollable=True) as named:
                named.execute("SELECT bus_id FROM trips WHERE passengers > %s ORDER BY time", (10,))
                named.scroll(5)
                show("psycopg", "cursor", named.fetchmany(3))
            try:
                c.execute("SELECT nothing FROM trips")
            except psycopg.Error as e:
                print("psycopg", "error", e.sqlstate, db.info.transaction_status.name)


async def with_asyncpg():
    db = await asyncpg.connect(database=database, **where)
    show("asyncpg", "rows", await db.fetch(f"SELECT {columns} FROM trips WHERE time >= $1 AND passengers > $2 AND speed < $3 AND late = $4 AND day < $5 ORDER BY time LIMIT $6",
                                           since, 10, 50.5, True, datetime.date(2026, 1, 20), 5))
    show("asyncpg", "in", await db.fetch("SELECT DISTINCT bus_id FROM trips WHERE bus_id = ANY($1) ORDER BY 1", ["b01", "b02"]))
    async with db.transaction(readonly=True):
        print("asyncpg", "cursor", len([r async for r in db.cursor("SELECT bus_id FROM trips", prefetch=77)]))
    await db.close()


def with_sqlalchemy():
    for driver in ("psycopg2", "psycopg", "asyncpg"):
        if driver == "asyncpg":
            continue  # it needs a loop of its own, and asks as asyncpg does
        engine = sa.create_engine(f"postgresql+{driver}://{user}@{host}:{port}/{database}")
        inspect = sa.inspect(engine)
        print("sqlalchemy", driver, "trips" in inspect.get_table_names(), sorted(inspect.get_view_names()), inspect.get_pk_constraint("trips")["constrained_columns"], inspect.get_indexes("trips"), inspect.get_foreign_keys("trips"))
        for c in inspect.get_columns("trips"):
            print("sqlalchemy", driver, c["name"], repr(c["type"]), c["nullable"], c["default"])
        trips = sa.Table("trips", sa.MetaData(), autoload_with=engine)
        hour = sa.func.date_trunc("hour", trips.c.time).label("hour")
        query = sa.select(hour, sa.func.avg(trips.c.speed), sa.func.count()).where(trips.c.time >= since, trips.c.route.in_(["r1", "r2"])).group_by(sa.text("1")).order_by(hour).limit(4)
        with engine.connect() as db:
            show("sqlalchemy", driver, db.execute(query))


def with_arrow():
    uri = f"postgresql://{user}@{host}:{port}/{database}"
    query = f"SELECT {columns} FROM trips ORDER BY time LIMIT 15"
    with adbc.connect(uri) as db, db.cursor() as c:
        c.execute(query)
        show("adbc", "rows", c.fetchall())
    for engine in ("connectorx", "adbc"):
        show("polars", engine, polars.read_database_uri(query, uri, engine=engine).rows())


with_arrow()
with_psycopg2()
with_psycopg()
asyncio.run(with_asyncpg())
with_sqlalchemy()
