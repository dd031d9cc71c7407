-- How do I switch a device from a dashboard?
--
-- This recipe switches machines through a command topic (docs/outputs.md#command-topics). It needs a running node with
-- an MQTT sink, as in core.yaml.
--
-- An editable table (docs/reference-data.md) holds the state that people want. A streaming table joins it with the
-- machines that have reported, and publishes each change.
--
-- Only a change sends a command, so choosing `ON` again does nothing. The button **Clear**, which removes the choice,
-- sends nothing either, and leaves the machine as it is. `switches$changes` lists who switched what.
--
-- The recipe sends states such as `ON`, which are safe to receive twice, because a command can be repeated after a
-- restart. Use only one of the recipes in deploy/cookbook/commands for each machine.
--
-- Apply it to a running node, in this folder:
--   signalbox apply ../../schema.sql .

CREATE TABLE switches (machine_id STRING, wanted STRING) OPTIONS (key 'machine_id', editable 'true');

CREATE STREAMING TABLE machine_state AS
SELECT machine_id, max(time) AS time, max_by(state, time) AS state FROM STREAM machine GROUP BY machine_id;

CREATE STREAMING TABLE switch_commands OPTIONS (mqtt_topic 'cmnd/{machine_id}/POWER', payload 'wanted') AS
SELECT machine_id, wanted FROM STREAM machine_state JOIN switches USING (machine_id);
