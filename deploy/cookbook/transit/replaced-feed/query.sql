-- What is current in a feed that replaces its whole set?
--
-- Each message of GTFS-Realtime lists all current entities. The query keeps the newest message of each feed, so the row
-- of an entity is retracted when a message lacks it, and an empty message leaves no row. A late message changes
-- nothing.
--
-- Map the payload to one column, with `format: text` and the path `$`. For payloads over 64 KiB, raise `max_bytes`
-- (docs/mapping.md#compressed-messages-encoding-max_bytes).
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --schema ../gtfs --input input.lp --unit s --batch-rows 1 \
--       --query query.sql

CREATE STREAM feed (time TIMESTAMP, agency STRING, body STRING) OPTIONS (key 'agency');

CREATE STREAMING TABLE disruptions AS
SELECT agency, e.id, e.alert.effect
FROM (SELECT agency, max_by(body, time) AS body FROM STREAM feed GROUP BY agency)
LATERAL VIEW explode(from_json(body, 'entity ARRAY<STRUCT<id: STRING, alert: STRUCT<effect: STRING>>>').entity) AS e;
