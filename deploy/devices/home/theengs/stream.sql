CREATE STREAM theengs (time TIMESTAMP, mac STRING, celsius DOUBLE) OPTIONS (key 'mac');
