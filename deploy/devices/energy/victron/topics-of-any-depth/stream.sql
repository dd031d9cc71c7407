CREATE STREAM victron (time TIMESTAMP, site STRING, service STRING, path STRING, value STRING) OPTIONS (key 'site, service, path');
