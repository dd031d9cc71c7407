CREATE STREAM wmbus (time TIMESTAMP, reader STRING, mode STRING, rssi BIGINT, telegram STRING);
