
-- The time in the payload tells a repeat from a new command.
CREATE STREAMING TABLE lights OPTIONS (mqtt_topic 'cmnd/{bus}/light', payload 'command') AS
SELECT time, bus, concat(if(door, 'ON ', 'OFF '), unix_millis(time)) AS command FROM STREAM doors;

CREATE STREAMING TABLE signs OPTIONS (mqtt_topic 'cmnd/{bus}/sign', payload 'command', mqtt_retain 'true') AS
SELECT time, bus, concat(if(passengers >= 60, 'FULL ', 'FREE '), unix_millis(time)) AS command FROM STREAM bus
QUALIFY (passengers >= 60) <> lag(passengers >= 60) OVER (PARTITION BY bus ORDER BY time);

CREATE STREAMING TABLE door_events OPTIONS (endpoint 'erp') AS SELECT time, bus, door FROM STREAM doors;
