CREATE STREAM door (time TIMESTAMP, vehicle STRING, door STRING, class STRING, boarded BIGINT, left BIGINT) OPTIONS (key 'vehicle, door, class');
