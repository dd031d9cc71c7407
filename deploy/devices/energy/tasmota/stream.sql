CREATE STREAM sml (time TIMESTAMP, device STRING, total_in DOUBLE, watts DOUBLE, meter STRING) OPTIONS (key 'device, meter');
