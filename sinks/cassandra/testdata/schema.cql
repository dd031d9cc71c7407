CREATE KEYSPACE IF NOT EXISTS "signalbox" WITH replication = {'class': 'NetworkTopologyStrategy', 'replication_factor': 3} AND durable_writes = true;

CREATE TABLE IF NOT EXISTS "signalbox"."route_load" (
  "route" text,
  "_bucket" timestamp,
  "start" timestamp,
  "_id" blob,
  "end" timestamp,
  "passengers" bigint,
  "peak" double,
  "_us_start" smallint,
  "_us_end" smallint,
  "_revision" bigint,
  "_complete" int,
  "_expected" int,
  "_index" bigint,
  "_keys" text,
  PRIMARY KEY (("route", "_bucket"), "start", "_id")
) WITH CLUSTERING ORDER BY ("start" DESC, "_id" ASC)
  AND default_time_to_live = 7776000
  AND compaction = {'class': 'TimeWindowCompactionStrategy', 'compaction_window_unit': 'DAYS', 'compaction_window_size': 3}
  AND comment = 'signalbox: route_load; bucket=24h0m0s ttl=7776000';

CREATE TABLE IF NOT EXISTS "signalbox"."bus__late" (
  "bus_id" text,
  "_id" blob,
  "n" bigint,
  "_revision" bigint,
  "_complete" int,
  "_expected" int,
  "_index" bigint,
  "_keys" text,
  PRIMARY KEY (("bus_id"), "_id")
) WITH comment = 'signalbox: bus$late';

CREATE TABLE IF NOT EXISTS "signalbox"."fleet_now" (
  "_id" blob,
  "passengers" bigint,
  "_revision" bigint,
  "_complete" int,
  "_expected" int,
  "_index" bigint,
  "_keys" text,
  PRIMARY KEY (("_id"))
) WITH comment = 'signalbox: fleet_now';

CREATE TABLE IF NOT EXISTS "signalbox"."alerts" (
  "rule_group" text,
  "rule" text,
  "id" text,
  "seq" bigint,
  "state" text,
  "since" timestamp,
  "since_us" bigint,
  "episode" timestamp,
  "value" text,
  "reason" text,
  "labels" frozen<map<text, text>>,
  "annotations" frozen<map<text, text>>,
  "episode_us" bigint,
  "_index" bigint,
  PRIMARY KEY (("rule_group", "rule"), "id")
) WITH comment = 'signalbox: newest state of each alert';

CREATE TABLE IF NOT EXISTS "signalbox"."alerts_history" (
  "rule_group" text,
  "rule" text,
  "_bucket" timestamp,
  "at" timestamp,
  "id" text,
  "seq" bigint,
  "historical" boolean,
  "from_state" text,
  "to_state" text,
  "at_us" bigint,
  "episode" timestamp,
  "value" text,
  "reason" text,
  "labels" frozen<map<text, text>>,
  "annotations" frozen<map<text, text>>,
  "episode_us" bigint,
  "_index" bigint,
  PRIMARY KEY (("rule_group", "rule", "_bucket"), "at", "id", "seq", "historical")
) WITH CLUSTERING ORDER BY ("at" DESC, "id" ASC, "seq" ASC, "historical" ASC)
  AND default_time_to_live = 7776000
  AND compaction = {'class': 'TimeWindowCompactionStrategy', 'compaction_window_unit': 'DAYS', 'compaction_window_size': 3}
  AND comment = 'signalbox: transitions of alerts; bucket=24h0m0s ttl=7776000';

CREATE TABLE IF NOT EXISTS "signalbox"."signalbox__clusters" (
  "cluster" text,
  "was" text,
  "first" timestamp,
  "last" timestamp,
  PRIMARY KEY (("cluster"))
) WITH comment = 'signalbox: clusters that write here';
