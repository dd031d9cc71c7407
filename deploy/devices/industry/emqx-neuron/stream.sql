CREATE STREAM neuron (time TIMESTAMP, grp STRING, tag STRING, value DOUBLE) OPTIONS (key 'grp, tag');
