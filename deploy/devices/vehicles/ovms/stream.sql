CREATE STREAM ovms (time TIMESTAMP, car STRING, metric STRING, value STRING) OPTIONS (key 'car, metric');
