-- The three streams as lines of CSV. flink.py fills in the files or topics. ms is the event time.
CREATE TABLE person (ms BIGINT, id BIGINT, name STRING, city STRING, region STRING, extra STRING)
WITH ('format' = 'csv', $person);

CREATE TABLE auction (
  ms BIGINT, id BIGINT, item STRING, description STRING, opening BIGINT, reserve BIGINT, expires_ms BIGINT,
  seller BIGINT, category BIGINT, extra STRING
) WITH ('format' = 'csv', $auction);

CREATE TABLE bid (
  ms BIGINT, auction BIGINT, bidder BIGINT, price BIGINT, channel STRING, url STRING, extra STRING,
  event_time AS TO_TIMESTAMP_LTZ(ms, 3),
  WATERMARK FOR event_time AS event_time - INTERVAL '4' SECOND
) WITH ('format' = 'csv', $bid)
