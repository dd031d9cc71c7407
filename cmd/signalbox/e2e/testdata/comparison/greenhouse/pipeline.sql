CREATE STREAM air (time TIMESTAMP, id STRING, celsius BIGINT) OPTIONS (key 'id');
CREATE STREAM office (time TIMESTAMP, id STRING, celsius BIGINT) OPTIONS (key 'id');
CREATE STREAM soil (time TIMESTAMP, id STRING, moisture BIGINT) OPTIONS (key 'id');

-- Two tables move one vent, and neither waits.
CREATE STREAMING TABLE vents_open OPTIONS (mqtt_topic 'vent/{id}', payload 'command') AS
SELECT time, id, 'OPEN' AS command FROM STREAM air WHERE celsius > 28;
CREATE STREAMING TABLE vents_close OPTIONS (mqtt_topic 'vent/{id}', payload 'command') AS
SELECT time, id, 'CLOSE' AS command FROM STREAM air WHERE celsius < 24;

-- A thermostat gets each temperature at once, and its mode after a DELAY.
CREATE STREAMING TABLE temperatures OPTIONS (mqtt_topic 'thermostat/{id}', payload 'celsius') AS
SELECT time, id, celsius FROM STREAM office;
CREATE STREAMING TABLE heating OPTIONS (mqtt_topic 'thermostat/{id}', payload 'command') AS
SELECT time, id, if(celsius < 19, 'HEAT', 'OFF') AS command
FROM STREAM office WATERMARK time DELAY OF INTERVAL 5 SECONDS
QUALIFY NOT (celsius < 19) <=> lag(celsius < 19) OVER (PARTITION BY id ORDER BY time);

-- A valve fetches a retained command and clears it. A gauge shows a retained value.
CREATE STREAMING TABLE watering OPTIONS (mqtt_topic 'valve/{id}', payload 'command', mqtt_retain 'true') AS
SELECT time, id, 'WATER' AS command FROM STREAM soil WHERE moisture < 20;
CREATE STREAMING TABLE moisture OPTIONS (mqtt_topic 'gauge/{id}', payload 'moisture', mqtt_retain 'true') AS
SELECT id, max_by(moisture, time) AS moisture FROM STREAM soil GROUP BY id;
