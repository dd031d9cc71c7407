-- Answered by psql from a real PostgreSQL and from this port: the texts must be equal. Of an error the code must be.
\set VERBOSITY sqlstate
\dt
\d
\d trips
\d+ trips
\dv
\di
\df
select 7/2, 7.0/2, 7/2.0, -7/2, 7%3, 2^3, 5 || 'a';
select count(*), sum(passengers), avg(passengers), min(speed), max(time), sum(capacity), sum(fare), avg(speed) from trips;
select route, count(*) from trips group by route order by route;
select route, count(*) from trips group by 1 order by 1 desc;
select "bus_id" as "Bus", "time" from public.trips t order by "time" limit 3;
select extract(epoch from time), extract(dow from time), extract(hour from time), date_part('minute', time), extract(second from time) from trips order by time limit 5;
select floor(extract(epoch from time)/60)*60 as "time", avg(speed) from trips where time between '2026-01-02T00:00:00Z' and '2026-01-03T00:00:00Z' group by 1 order by 1;
select date_trunc('day', time) d, count(*) from trips group by d order by d limit 5;
select time::date, speed::int, speed::text, passengers::float8, fare::text, late::text, time::text from trips order by time limit 8;
select * from trips where bus_id = any(array['b01','b02']) order by time limit 4;
select * from trips where bus_id = any('{b01,b02}') order by time limit 4;
select * from trips where bus_id <> all(array['b01','b02']) order by time limit 4;
select bus_id from trips where bus_id ~ '^b0[1-3]$' and bus_id !~* 'B02' group by bus_id order by 1;
select date_bin('15 minutes', time, timestamptz '2026-01-01') b, count(*) from trips group by 1 order by 1 limit 4;
select date_bin('15 minutes', time, '2026-01-01') b, count(*) from trips group by 1 order by 1 limit 4;
select distinct on (bus_id) bus_id, time, passengers from trips order by bus_id, time desc;
select interval '1 hour 30 minutes', '2 days'::interval, interval '1 month', timestamptz '2026-01-01' + interval '1 day 02:00:00';
select case when speed > 50 then 'fast' when speed is null then null else 'slow' end, count(*) from trips group by 1 order by 2,1;
select coalesce(route,'-'), nullif(route,'r1'), greatest(1,2), least(3,4) from trips order by time limit 3;
select array[1,2,3], array['a','b c',null], '{1,2}'::int[], (array['x','y'])[2], array_length(array[1,2],1);
select a from generate_series(1,5) a;
select s.i, s.i*2 from generate_series(1,10,3) as s(i);
select x from unnest(array['a','b']) x;
select d from generate_series('2026-01-01'::timestamptz, '2026-01-03', '1 day') d;
select true, false, null, 'x', 1.5, 1e3, 10000000000;
select round(speed::numeric, 1), round(12.345,2), ceil(1.2), floor(-1.5), trunc(1.9), abs(-3), mod(7,3), power(2,3), sqrt(16) from trips order by time limit 3;
select string_agg(bus_id, ',' order by bus_id) from (select distinct bus_id from trips) x;
select percentile_cont(0.5) within group (order by speed) from trips;
select bus_id, passengers, lag(passengers) over (partition by bus_id order by time) from trips order by bus_id, time limit 5;
select time at time zone 'Europe/Helsinki', timezone('UTC', time), (time at time zone 'UTC')::date from trips order by time limit 3;
select upper('a'), lower('B'), length('héé'), substring('hello' from 2 for 3), substr('hello',2), position('l' in 'hello'), trim('  a '), replace('aa','a','b'), split_part('a,b',',',2), left('abc',2), concat('a',null,1), 'a'||null;
select to_char(time, 'YYYY-MM-DD HH24:MI') from trips order by time limit 2;
select now() - interval '1 day' < now(), current_date = now()::date;
select passengers from trips order by passengers limit 3;
select passengers from trips order by passengers desc limit 3;
select passengers from trips order by passengers desc nulls last, time limit 3;
select count(distinct bus_id), count(route), count(*) filter (where late) from trips;
with a as (select bus_id, max(speed) m from trips group by bus_id) select * from a where m > 80 order by m, bus_id;
select bus_id from trips where route is null union select 'zz' order by 1 limit 3 offset 2;
select * from (values (1,'a'),(2,'b')) v(n,t);
select 1 where exists (select 1 from trips where speed > 1000);
select 'it''s', E'a\tb', $$q'q$$;
select nope from trips;
select * from nope;
select 1/0;
selec 1;
select passengers + 1, -passengers, passengers * 2.5, speed / 3, fare / 3, fare * 2, fare + 0.5 from trips where passengers is not null and speed is not null order by time limit 3;
select max(time) - min(time) from trips;
select bus_id, count(*) c from trips group by bus_id having count(*) > 29 order by c desc, bus_id fetch first 2 rows only;
select sum(speed) over (order by time rows between 1 preceding and current row) from trips order by time limit 3;
select speed > 10 and late, not late, late is true, late = 't' from trips order by time limit 3;
select bool_and(late), bool_or(late), array_agg(capacity order by capacity) from trips where bus_id='b01' and route='r1';
select cast('12' as int), '12'::int8 + 1, '1.5'::numeric, '2026-01-01'::date + 1, date '2026-01-03' - date '2026-01-01';
select time, speed from trips where time >= '2026-01-05' and time < '2026-01-05 12:00' order by time limit 3;
select avg(passengers)::float8, round(stddev(speed)::numeric, 6) from trips;
select ascii('a'), chr(65), md5('a'), repeat('ab',2), reverse('abc'), lpad('7',3,'0'), initcap('hello world'), regexp_replace('foobar','o+','x'), regexp_replace('fooboor','o+','x','g');
;
-- What tools ask before they show anything: Grafana's lists of tables and columns,
SELECT current_setting('server_version_num')::int/100 AS v;
SELECT extversion FROM pg_extension WHERE extname = 'timescaledb';
SELECT quote_ident(table_name) AS "table" FROM information_schema.tables WHERE table_type = 'BASE TABLE' AND quote_ident(table_schema) IN (
  SELECT CASE WHEN trim(part[n]) = '"$user"' THEN user ELSE trim(part[n]) END
  FROM generate_series(array_lower(string_to_array(current_setting('search_path'), ','), 1), array_upper(string_to_array(current_setting('search_path'), ','), 1)) AS n,
       string_to_array(current_setting('search_path'), ',') part) ORDER BY 1;
SELECT quote_ident(column_name) AS "column", data_type AS "type" FROM information_schema.columns
WHERE CASE WHEN array_length(parse_ident('trips'), 1) = 2 THEN quote_ident(table_schema) = (parse_ident('trips'))[1] ELSE quote_ident(table_name) = 'trips' END AND column_name <> 'time' ORDER BY ordinal_position;
-- DBeaver's tree of schemas, tables and columns,
SELECT c.relname, c.relkind, d.description, pg_catalog.pg_get_expr(c.relpartbound, c.oid), pg_catalog.pg_get_partkeydef(c.oid) FROM pg_catalog.pg_class c
LEFT JOIN pg_catalog.pg_description d ON d.objoid = c.oid AND d.objsubid = 0 AND d.classoid = 'pg_class'::regclass WHERE c.relnamespace = 'public'::regnamespace AND c.relkind NOT IN ('i', 'I', 'c') ORDER BY 1;
SELECT a.attname, a.atttypid, a.attnotnull, pg_catalog.pg_get_expr(f.adbin, f.adrelid, true) AS def, dep.objid FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_class c ON a.attrelid = c.oid
LEFT JOIN pg_catalog.pg_attrdef f ON a.attrelid = f.adrelid AND a.attnum = f.adnum LEFT JOIN pg_depend dep ON dep.refobjid = a.attrelid AND dep.deptype = 'i' AND dep.refobjsubid = a.attnum
WHERE NOT a.attisdropped AND a.attnum > 0 AND c.relname = 'trips' ORDER BY a.attnum;
SELECT i.*, x.relname, pg_catalog.pg_relation_size(i.indexrelid), pg_catalog.pg_stat_get_numscans(i.indexrelid) FROM pg_catalog.pg_index i JOIN pg_catalog.pg_class x ON x.oid = i.indexrelid WHERE i.indrelid = 'trips'::regclass;
-- the types that Npgsql loads for Power BI,
SELECT t.oid, t.typname, t.typtype, CASE WHEN p.proname = 'array_recv' THEN 'a' ELSE t.typtype END AS kind, r.rngsubtype FROM pg_type t LEFT JOIN pg_proc p ON p.oid = t.typreceive
LEFT JOIN pg_range r ON r.rngtypid = t.oid JOIN pg_namespace n ON n.oid = t.typnamespace WHERE t.oid IN (16, 20, 25, 701, 1184) ORDER BY 1;
-- and who Metabase is.
SHOW TRANSACTION ISOLATION LEVEL;
SET extra_float_digits = 3;
SELECT has_table_privilege('trips', 'SELECT'), current_schema(), relname FROM pg_stat_user_tables WHERE relname = 'trips';
-- Tables of facts, as people build them.
SELECT count(*) FROM trips t JOIN (SELECT bus_id, max(time) last FROM trips GROUP BY bus_id) l ON l.bus_id = t.bus_id AND l.last = t.time;
SELECT round(100.0 * count(*) FILTER (WHERE late) / count(*), 1) pct, avg(capacity), avg(fare), sum(fare) / count(*), round(avg(speed)::numeric, 2), round(avg(speed)) FROM trips;
SELECT speed::numeric(10,1), speed::int, (speed * 10)::bigint, round(speed), passengers::text || ' p' FROM trips WHERE speed IS NOT NULL ORDER BY time LIMIT 9;
SELECT extract(isodow FROM time), extract(week FROM time), extract(doy FROM time), extract(quarter FROM time), extract(milliseconds FROM time), extract(epoch FROM interval '1 day 2 hours') FROM trips ORDER BY time LIMIT 3;
SELECT bus_id FROM trips WHERE (bus_id, capacity) IN (('b01', 61), ('b02', 62)) GROUP BY bus_id ORDER BY 1;
SELECT date '2026-01-31' + interval '1 month', date '2026-03-01' - 1, age(timestamptz '2026-01-03', timestamptz '2026-01-01'), to_date('02.01.2026', 'DD.MM.YYYY'), to_timestamp(1767225600.5);
SELECT '{"a": {"b": 5}}'::json -> 'a' ->> 'b', '[1,2]'::jsonb ->> 0, encode('abc'::bytea, 'hex'), 3 # 5, (ARRAY[1,2,3])[1:2], greatest(1, NULL, 3);
SET TIME ZONE 'America/New_York';
SELECT time, time::date, date_trunc('day', time), extract(hour FROM time), time AT TIME ZONE 'Europe/Helsinki' FROM trips WHERE time < '2026-01-02' ORDER BY time LIMIT 4;
\copy (SELECT * FROM trips ORDER BY time LIMIT 3) TO STDOUT WITH CSV HEADER
\set FETCH_COUNT 2
SELECT bus_id FROM trips ORDER BY time LIMIT 5;
