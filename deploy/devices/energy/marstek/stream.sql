CREATE STREAM marstek (time TIMESTAMP, battery STRING, percent DOUBLE, watts DOUBLE) OPTIONS (key 'battery');
