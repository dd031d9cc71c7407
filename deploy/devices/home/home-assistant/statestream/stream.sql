CREATE STREAM hass (time TIMESTAMP, domain STRING, entity STRING, state STRING) OPTIONS (key 'domain, entity');
