-- How do I switch devices by a weekly schedule?
--
-- This recipe switches machines through a command topic (docs/outputs.md#command-topics). It needs a running node with
-- an MQTT sink, as in core.yaml.
--
-- Each row of the schedule is a period in which a machine is on. A table that uses `now()` is computed again as time
-- passes, so it switches a machine even while the machine sends no readings. The machine must have reported at least
-- once.
--
-- The first periods are in schedule.csv. Days and times are compared as strings, so write `Mon` and `06:00`. `lpad`
-- restores the leading zero that a spreadsheet drops. A period that crosses midnight needs a row for each day, of which
-- the first ends at `24:00`.
--
-- When you apply the recipe, Signalbox fills `scheduled` from history, and that backfill sends no commands. A machine
-- that has already reported therefore gets its first command only when its row next changes, even if the row shows
-- `ON`. To switch such a machine at once, apply the recipe with an empty schedule, and add the machine's periods
-- afterwards.
--
-- If the node is down when a period begins or ends, the command is sent when the node is back. If you delete a
-- machine's last row from `schedule`, the machine gets no further command, so it stays as it is.
--
-- The recipe sends states such as `ON`, which are safe to receive twice, because a command can be repeated after a
-- restart. Use only one of the recipes in deploy/cookbook/commands for each machine.
--
-- Apply it to a running node, in this folder:
--   signalbox apply ../../schema.sql .

CREATE TABLE schedule (machine_id STRING, day STRING, on_at STRING, off_at STRING)
OPTIONS (key 'machine_id, day, on_at', editable 'true');

CREATE STREAMING TABLE machines_seen AS SELECT machine_id, max(time) AS time FROM STREAM machine GROUP BY machine_id;

CREATE STREAMING TABLE scheduled OPTIONS (mqtt_topic 'cmnd/{machine_id}/POWER', payload 'command') AS
SELECT machine_id, if(bool_or(day = today AND lpad(on_at, 5, '0') <= clock AND clock < lpad(off_at, 5, '0')),
                      'ON', 'OFF') AS command
FROM (SELECT machine_id, date_format(from_utc_timestamp(now(), 'Europe/Vienna'), 'EEE') AS today,
             date_format(from_utc_timestamp(now(), 'Europe/Vienna'), 'HH:mm') AS clock
      FROM STREAM machines_seen)
JOIN schedule USING (machine_id)
GROUP BY machine_id;
