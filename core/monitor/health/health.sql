CREATE STREAM `$health` (time TIMESTAMP, agent STRING, node STRING, receiver STRING, state STRING, minutes_behind BIGINT, rejected_percent BIGINT,
  disk_free_percent BIGINT, disk_full_hours BIGINT, certificate_days BIGINT, backup_late_hours BIGINT, spool_percent BIGINT, device STRING, clock STRING, seconds_ahead BIGINT);
