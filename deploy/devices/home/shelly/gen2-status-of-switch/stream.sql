CREATE STREAM switch (time TIMESTAMP, device STRING, component STRING, on BOOLEAN, watts DOUBLE, wh DOUBLE) OPTIONS (key 'device, component');
