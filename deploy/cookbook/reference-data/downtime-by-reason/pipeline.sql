-- How do I show downtime by the reasons that operators chose?
--
-- This recipe joins the stream `machine` with tables that change all day (docs/reference-data.md).
--
-- The machines report when their state changes, so a machine and the time of its `stop` reading identify a stop. One
-- editable table stores the reason for each stop. Another has the reasons to choose from, so that a shift leader can
-- add one.
--
-- The first reasons are in reasons.csv. The file fills the table once.
--
-- If the machines report periodically, read the stops from a table of changes
-- (deploy/cookbook/sequences/state-changes).
--
-- Apply it to a running node, in this folder:
--   signalbox apply ../../schema.sql .

CREATE TABLE reasons (reason STRING, planned BOOLEAN) OPTIONS (key 'reason', editable 'true');

CREATE TABLE stop_reasons (machine_id STRING, since TIMESTAMP, reason STRING)
OPTIONS (key 'machine_id, since', editable 'true');
