-- Arrivals at stops and the headways between them, from positions alone. Load it with pipeline.sql and network.sql.
-- Buses drive their route's shape in both directions.

-- The planned minutes between two buses of a route, by local weekday (0 is Monday) and hour.
CREATE TABLE timetable (route STRING, weekday INT, hour INT, minutes DOUBLE);

-- A bus arrives when it passes a gate 40 m before the stop. On the way back, direction is -1 and all metres are negated.
CREATE VIEW gates AS
SELECT route, s.stop, s.name, direction, direction * geo_line_locate(s.lat, s.lon, r.shape) - 40 AS metres
FROM stops s JOIN routes r USING (route) CROSS JOIN VALUES (1), (-1) AS d(direction);

-- How far along its route each bus is. The value changes only in steps of 30 m or more, so that the GPS noise of a
-- standing bus passes no gate.
CREATE VIEW progress AS
SELECT time, bus_id, route,
       fold(exact, held -> if(abs(exact - held) < 30, held, exact)) OVER (PARTITION BY bus_id, route ORDER BY time) AS metres
FROM (SELECT time, bus_id, route, geo_line_locate(lat, lon, shape) AS exact
      FROM STREAM bus WATERMARK time DELAY OF INTERVAL 2 SECONDS JOIN routes USING (route)
      WHERE geo_line_distance(lat, lon, shape) <= 50);

-- time is that of the first reading after the gate, and arrived is interpolated between that reading and the one before.
-- A bus that has had no position on its route for five minutes may have taken any way, so it arrives nowhere.
CREATE STREAMING TABLE arrivals AS
SELECT m.time, m.bus_id, m.route, g.direction, g.stop, g.name,
       m.time - (m.time - m.since) * ((m.after - g.metres) / (m.after - m.before)) AS arrived
FROM (SELECT time, bus_id, route, lag(time) OVER k AS since, int(sign(metres - lag(metres) OVER k)) AS direction,
             int(sign(metres - lag(metres) OVER k)) * lag(metres) OVER k AS before,
             int(sign(metres - lag(metres) OVER k)) * metres AS after
      FROM STREAM progress WINDOW k AS (PARTITION BY bus_id, route ORDER BY time)) m
JOIN gates g ON g.route = m.route AND g.direction = m.direction AND g.metres > m.before AND g.metres <= m.after
WHERE m.time - m.since < INTERVAL 5 MINUTES;

-- The minutes since the previous bus at the same stop, and those that the timetable plans.
CREATE STREAMING TABLE headways AS
SELECT a.time, a.bus_id, a.route, a.direction, a.stop, a.name, a.ahead, a.minutes, t.minutes AS planned
FROM (SELECT *, from_utc_timestamp(time, (SELECT ifnull(max(timezone), 'UTC') FROM agency)) AS local,
             lag(bus_id) OVER k AS ahead, abs(double(arrived) - double(lag(arrived) OVER k)) / 60 AS minutes
      FROM STREAM arrivals WATERMARK time DELAY OF INTERVAL 0 SECONDS
      WINDOW k AS (PARTITION BY route, direction, stop ORDER BY time, arrived, bus_id)) a
LEFT JOIN timetable t ON t.route = a.route AND t.weekday = weekday(a.local) AND t.hour = hour(a.local)
WHERE a.ahead IS NOT NULL;
