-- Each case ends with a semicolon at the end of a line and runs in several time zones. Its last result must equal
-- PostgreSQL's. Where PostgreSQL lacks a function, it answers the plain SQL after the line "equals".

-- Time zones and intervals.
SELECT t + interval '1 day', t + interval '24 hours', t - '1 mon 1 day'::interval, t + interval '48' hour, t::date, t::time,
  date_trunc('day', t), date_trunc('hour', t), date_trunc('week', t::timestamp), t::timestamp::timestamptz, t - date '2026-01-01'
FROM generate_series(timestamptz '2026-01-01', '2026-12-31', '7 hours 30 minutes') t;
SELECT count(*) FROM trips WHERE time BETWEEN date '2026-01-02' AND timestamp '2026-01-05 04:00' OR time < day OR time IN ('2026-01-01');
SELECT count(*) FROM trips a JOIN trips b ON date_trunc('day', a.time) = b.day;
SELECT count(*) FROM trips WHERE date_trunc('day', time) IN (SELECT day FROM trips);
SELECT count(*) FROM trips WHERE date_trunc('day', time) NOT IN (SELECT day FROM trips);
SELECT d, count(x) FROM (SELECT day d FROM trips) a FULL JOIN (SELECT date_trunc('day', time) d, 1 x FROM trips) b USING (d) GROUP BY 1 ORDER BY 1;
SELECT day FROM trips UNION SELECT min(time) FROM trips UNION SELECT '2026-07-01' ORDER BY 1;
SELECT CASE WHEN late THEN day ELSE time END, greatest(time, '2026-01-09'), lag(time, 1, '2026-01-01') OVER (ORDER BY time) FROM trips ORDER BY trips.time;
SELECT v, -v, v * 1.5, v / 7, v = '24 hours', v::text FROM (VALUES (interval '1 day'), ('36 hours'), ('1.5 months'), ('P1Y2M3DT4H'), ('3 4:05'), ('2 weeks ago'), ('-1:30')) x(v) ORDER BY 1;
SELECT route, sum(time - day), avg(time - day), max(passengers * interval '1 hour'), sum(age(time, '2025-03-31')) FROM trips GROUP BY 1 ORDER BY 1;
SELECT sum(capacity * interval '1 min') OVER (ORDER BY time RANGE '36 hours' PRECEDING), count(*) OVER w FROM trips WINDOW w AS (ORDER BY time RANGE interval '1 hour' PRECEDING) ORDER BY time;
SELECT 'today'::timestamptz = current_date, 'now'::timestamptz = now(), '2026-07-01 3:04 pm Asia/Tokyo'::timestamptz, '20260701'::date, '2026-07-01 +02'::date, '2026-07-01T10:00:00+0530'::timestamptz;
SELECT time::timestamp(1), time::time(0), day + time::time, extract('hour' FROM time), time::time BETWEEN '6:00' AND '9:30' FROM trips ORDER BY trips.time;
SELECT max(time::time), min(time::time), count(DISTINCT time::time) FROM trips;
SELECT to_timestamp('20260329T0330 -05:30', 'YYYYMMDD"T"HH24MI TZH:TZM'), to_date('2026-14', 'IYYY-IW'), to_timestamp('5 mar 26 1:02:03.5 PM', 'DD Mon YY HH:MI:SS.MS AM');
WITH RECURSIVE d(t) AS (SELECT timestamptz '2026-03-27' UNION ALL SELECT t + '1 day' FROM d WHERE t < '2026-04-07') SELECT * FROM d;
SELECT time + 1 FROM trips /* fails */;
SELECT interval '1 fortnight' /* fails */;
SELECT 'maybe'::bool /* fails */;
SELECT $1 /* fails */;

-- Settings follow transactions.
BEGIN; SET TIME ZONE 'Asia/Tokyo'; ROLLBACK; SHOW timezone;
BEGIN; SET TIME ZONE 'Asia/Tokyo'; SET LOCAL TIME ZONE 'UTC'; COMMIT; SELECT min(time) FROM trips;
SET TIME ZONE -3.5; COMMIT; SELECT min(time) FROM trips;
SELECT set_config('timezone', 'america/new_york', true); SELECT min(time) FROM trips;
SELECT min(time) FROM trips;
RESET TIME ZONE; SHOW timezone;
BEGIN; DECLARE c CURSOR WITH HOLD FOR SELECT 1; ROLLBACK; FETCH c /* fails */;
BEGIN; DECLARE c CURSOR FOR SELECT 1; COMMIT; FETCH c /* fails */;

-- Numbers and strings.
SELECT speed::numeric * 0.00000027, speed::numeric * speed::numeric, fare / 3 + passengers, speed::numeric(8,1), '7' / 2, speed || ' km/h', late || '' FROM trips WHERE abs(speed) > 1 ORDER BY time;
SELECT avg(passengers) * 1.5, avg(passengers) - sum(passengers), coalesce(avg(capacity), sum(passengers)), avg(DISTINCT capacity) FROM trips;
SELECT trim(LEADING 'b0' FROM bus_id), trim(BOTH 'b' FROM bus_id), trim(bus_id, '1'), bus_id NOT ILIKE ALL ('{B0%, %1}'), bus_id ~* 'B.[12]$' FROM trips ORDER BY time;
SELECT round(speed, 1), trunc(speed, 1), mod(speed, 2), log(2::float8, 8::float8), bit_count(7), abs(interval '-1 hour') FROM (SELECT 4.35e0::float8 + 0.01 speed) v
-- equals
SELECT 4.4, 4.3, 0.36, 3.0, 3, interval '1 hour';
SELECT 1e3 / 3, 2 ^ 3, -2 ^ 2, 5 % -3, 5.5 % 2, 1 << 4, 2.5::int, 2.5::float8::int, nullif(1, '1'), 'abc'::varchar(2);
SELECT "dialect.type.cast"(1) /* fails */;

-- Arrays, sets and JSON.
SELECT a[0], a[-1], a[2], a[:2], a[2:], a[3:1], a || 4, 0 || a, a || '{5}', 2 > ALL(a), 9 = ANY(a), a = '{1, 2,NULL}' FROM (SELECT ARRAY[1, 2, NULL] a) v;
SELECT unnest(ARRAY[1, 2, 3]) * 2, generate_series(1, 2), unnest(NULL::text[]), count(*) OVER ();
SELECT unnest(ARRAY[min(time), max(time)]), route FROM trips GROUP BY route ORDER BY 1;
SELECT tag, count(*) FROM trips, unnest(ARRAY[route, bus_id]) tag GROUP BY 1 ORDER BY 1;
SELECT * FROM unnest(ARRAY[1, 2], ARRAY['a']) u(n, s), generate_series(5, 6) WITH ORDINALITY ORDER BY 1, 3;
SELECT n, m FROM generate_series(0, 2) n LEFT JOIN generate_series(1, n) m ON true ORDER BY 1, 2;
SELECT array_agg(passengers ORDER BY route DESC, speed NULLS FIRST, time), array_agg(DISTINCT route), string_agg(DISTINCT route, ','), array_agg(1) FILTER (WHERE false) FROM trips;
SELECT ARRAY(SELECT route FROM trips ORDER BY time LIMIT 3), ARRAY(SELECT 1 WHERE false), NOT EXISTS (SELECT 1), ARRAY[]::int[], (ARRAY[[1, 2], [3, 4]])[2][1];
SELECT json_agg(t ORDER BY time), jsonb_object_agg(bus_id, to_jsonb(t.*) ORDER BY time) FROM (SELECT * FROM trips ORDER BY time LIMIT 9) t;
SELECT (e -> 'a') ->> 0, (e ->> 'n')::int, coalesce(e -> 'z', '{}'), (e -> 'n')::float8, e || '{"n": 1e2}' FROM jsonb_array_elements('[{"a": ["x"], "n": 3}]') e;
SELECT value FROM json_array_elements_text('["a", 1]');
SELECT DISTINCT ON (1) bus_id, time FROM trips ORDER BY 1, 2 DESC;
SELECT DISTINCT ON (time) date_trunc('week', time) AS time, fare FROM trips ORDER BY time, fare;
SELECT row_number() OVER (), n FROM generate_series(3, 5) n LIMIT 2::int8 OFFSET NULL;

-- Signalbox's own functions take PostgreSQL's values.
SELECT max_by(bus_id, time), median(capacity * interval '1 min'), mode(late), max(get_json_object('{"a": 1}'::json, '$.a')) FROM trips
-- equals
SELECT (array_agg(bus_id ORDER BY time DESC))[1], interval '61.5 min', false, '1' FROM trips;

-- TimescaleDB.
SELECT time_bucket('5m', time), time_bucket('1 week', day), time_bucket('3 months', time), time_bucket('1 day', time, 'Asia/Tokyo'),
  time_bucket('1 day', time, interval '6 hours'), time_bucket('2 days', time, origin => '2026-01-02'), time_bucket('2 days', time, '2026-01-02'),
  time_bucket('1 day', time, 'Asia/Tokyo', "offset" => '1 hour'), time_bucket(10, passengers, 5), time_bucket('36h', time::timestamp) FROM trips ORDER BY time
-- equals
SELECT date_bin('5m', time, '2000-01-03Z'), date_trunc('week', day)::date, date_trunc('quarter', time, 'UTC'), date_trunc('day', time, 'Asia/Tokyo'),
  date_bin('1 day', time, '2000-01-03 06:00Z'), date_bin('2 days', time, '2026-01-02'), date_bin('2 days', time, '2026-01-02'),
  date_bin('1 day', time, '2000-01-03 01:00+09'), (passengers + 5) / 10 * 10 - 5, date_bin('36h', time::timestamp, '2000-01-03') FROM trips ORDER BY time;
SELECT bus_id, first(speed, time), last(route, time) FROM trips GROUP BY 1 ORDER BY 1
-- equals
SELECT bus_id, (array_agg(speed ORDER BY time))[1], (array_agg(route ORDER BY time DESC))[1] FROM trips GROUP BY 1 ORDER BY 1;
SELECT route, time_bucket_gapfill('3 hours', time) AS b, count(*), locf(avg(speed)), locf(avg(speed), -1, treat_null_as_missing => true)
FROM trips t WHERE t.time >= '2026-01-02 01:00Z' AND '2026-01-05Z' > time GROUP BY b, route ORDER BY 1, 2
-- equals
WITH a AS (SELECT route, date_bin('3 hours', time, '2000-01-03Z') b, count(*) n, avg(speed) v FROM trips WHERE time >= '2026-01-02 01:00Z' AND time < '2026-01-05Z' GROUP BY 1, 2)
SELECT r, g, (SELECT n FROM a WHERE route IS NOT DISTINCT FROM r AND b = g), (SELECT v FROM a WHERE route IS NOT DISTINCT FROM r AND b <= g ORDER BY b DESC LIMIT 1),
  coalesce((SELECT v FROM a WHERE route IS NOT DISTINCT FROM r AND b <= g AND v IS NOT NULL ORDER BY b DESC LIMIT 1), -1)
FROM (SELECT DISTINCT route r FROM a) x, generate_series(timestamptz '2026-01-02Z', '2026-01-04 21:00Z', '3 hours') g ORDER BY 1, 2;
SELECT time_bucket_gapfill('1 day', time, 'Europe/Berlin'), coalesce(sum(fare), 0) FROM trips WHERE time BETWEEN '2026-03-27 23:00Z' AND '2026-03-30 22:00Z'
GROUP BY time_bucket_gapfill('1 day', time, 'Europe/Berlin')
-- equals
SELECT d AT TIME ZONE 'Europe/Berlin', 0.0 FROM generate_series(timestamp '2026-03-28', '2026-03-31', '1 day') d;
WITH g AS (SELECT time_bucket_gapfill(10, t, 0, 60) b, interpolate(max(v)) v FROM (VALUES (12, 1.0::float8), (45, 7)) x(t, v) GROUP BY 1)
SELECT * FROM g WHERE b <> 10 AND b IN (SELECT b FROM g) ORDER BY b
-- equals
VALUES (0, NULL), (20, 3.0), (30, 5), (40, 7), (50, NULL);
SELECT d.bus_id, x.* FROM (SELECT DISTINCT bus_id FROM trips UNION SELECT 'none') d
LEFT JOIN LATERAL (SELECT time, speed FROM trips t WHERE t.bus_id = d.bus_id AND speed IS NOT NULL ORDER BY time DESC LIMIT 2) x ON true ORDER BY 1, 2;

-- The catalog, with the constructs of Npgsql's type loading,
SELECT n.nspname, t.*, e.typname FROM (
  SELECT y.oid, typnamespace, typname, typnotnull, relkind, CASE WHEN p.proname = 'array_recv' THEN 'a' ELSE y.typtype END AS kind,
    CASE WHEN p.proname = 'array_recv' THEN y.typelem WHEN y.typtype = 'm' THEN (SELECT rngtypid FROM pg_range WHERE rngmultitypid = y.oid) END AS element
  FROM pg_type y JOIN pg_proc p ON p.oid = y.typreceive LEFT JOIN pg_class c ON c.oid = y.typrelid LEFT JOIN pg_range ON pg_range.rngtypid = y.oid) t
LEFT JOIN pg_type e ON e.oid = element JOIN pg_namespace n ON n.oid = t.typnamespace WHERE t.oid IN (16, 20, 1009, 1184, 1231, 3802)
ORDER BY CASE WHEN kind IN ('b', 'e', 'p') THEN 0 ELSE 1 END, t.oid;
SELECT pg_type.oid, enumlabel FROM pg_enum JOIN pg_type ON pg_type.oid = enumtypid ORDER BY oid, enumsortorder;
SELECT character_set_name FROM information_schema.character_sets;
SELECT typreceive, typsend::text, typinput = 'pg_catalog.array_in'::regproc, oid::regtype FROM pg_type WHERE typreceive != 0 AND oid IN (23, 114, 1016, 1082, 1186) ORDER BY pg_type.oid;
SET SESSION AUTHORIZATION DEFAULT; RESET ALL; CLOSE ALL; UNLISTEN *; SELECT pg_advisory_unlock_all(); DISCARD SEQUENCES; DISCARD TEMP; SELECT 1;
-- and of Metabase's sync of tables, privileges, fields, foreign keys and indexes.
SELECT c.relname, CASE c.relkind WHEN 'r' THEN 'TABLE' ELSE NULL END AS "type", d.description, nullif(s.n_dead_tup, 0) FROM pg_catalog.pg_class c
JOIN pg_namespace n ON n.oid = c.relnamespace LEFT JOIN pg_description d ON d.objoid = c.oid AND d.classoid = 'pg_class'::regclass
LEFT JOIN pg_stat_user_tables s ON s.relname = c.relname WHERE n.nspname !~ '^pg_' AND n.nspname IN ('public') ORDER BY "type", 1;
SELECT NULL AS role, t.name AS table, pg_catalog.has_any_column_privilege(current_user, '"' || t.schemaname || '"."' || t.name || '"', 'select') AS select
FROM (SELECT schemaname, tablename AS name FROM pg_tables UNION SELECT schemaname, viewname FROM pg_views UNION SELECT schemaname, matviewname FROM pg_matviews) t
WHERE t.schemaname = 'public' AND has_schema_privilege(current_user, t.schemaname, 'usage') ORDER BY 2;
SELECT c.column_name, format('%s', c.udt_name), c.ordinal_position - 1 AS "database-position", k.column_name IS NOT NULL AS "pk?",
  col_description(CAST(CAST(format('%I.%I', CAST(c.table_schema AS text), c.table_name) AS regclass) AS oid), c.ordinal_position),
  (lower(column_default) = 'null' OR column_default LIKE '%nextval(%') AND is_identity <> 'NO'
FROM information_schema.columns c LEFT JOIN information_schema.key_column_usage k ON k.table_name = c.table_name WHERE c.table_name = 'trips'
UNION ALL SELECT a.attname, NULL, a.attnum - 1, false, col_description(r.oid, a.attnum), false FROM pg_class r JOIN pg_attribute a ON a.attrelid = r.oid WHERE r.relkind = 'm'
ORDER BY "database-position";
SELECT a.attname FROM pg_constraint c JOIN pg_attribute a ON a.attrelid = c.conrelid WHERE c.contype = 'f'::char AND a.attnum = ANY(c.conkey);
SELECT trim(BOTH '"' FROM pg_get_indexdef(id, pos, false)) FROM (
  SELECT indexrelid id, (information_schema._pg_expandarray(indkey)).n pos FROM pg_index WHERE pg_get_expr(indpred, indrelid) IS NULL AND indrelid = 'trips'::regclass) i WHERE pos = 1;
SELECT oid::regclass, oid::regclass::text, oid IN (SELECT 'trips'::regclass) FROM signalbox.pg_catalog.pg_class WHERE oid = to_regclass('public.trips');

-- Syntax and name resolution that differ from Spark's.
SELECT 1 | 2 & 4, 2 # 3 & 1, 'abc'::char::text, (1, NULL) = (1, 2), (1, 2) <> (1, 3), E'\x41\101\u00e9\ud83d\ude00\f\%\'x''';
SELECT min(time) AT TIME ZONE 'UTC'::text AT TIME ZONE 'Asia/Tokyo' FROM trips;
SELECT -n AS n FROM generate_series(1, 3) n ORDER BY n + 0;
SELECT -n AS n FROM generate_series(1, 3) n GROUP BY n HAVING n > 1 ORDER BY n;
SELECT count(t), json_agg(t) FROM (VALUES (1)) s(a) LEFT JOIN (VALUES (2)) t(x) ON a = x;
SELECT array_agg(n) FILTER (WHERE n > 1) OVER (ORDER BY n) FROM generate_series(1, 3) n;
