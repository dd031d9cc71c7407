CREATE STREAM ruuvi (time TIMESTAMP, tag STRING, celsius DOUBLE, hpa DOUBLE) OPTIONS (key 'tag');
