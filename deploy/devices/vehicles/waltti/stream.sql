CREATE STREAM apc (time TIMESTAMP, system STRING, quality STRING, passengers_in BIGINT, passengers_out BIGINT, message_id STRING);
