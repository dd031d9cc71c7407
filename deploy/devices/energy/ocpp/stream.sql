CREATE STREAM ocpp (time TIMESTAMP, charger STRING, measurand STRING, phase STRING, value DOUBLE, unit STRING) OPTIONS (key 'charger, measurand, phase');
