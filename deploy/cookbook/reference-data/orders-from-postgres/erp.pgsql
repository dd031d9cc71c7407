-- Run this in the ERP system's PostgreSQL database, not in Signalbox.

CREATE TABLE orders (id text PRIMARY KEY, machine text, product text, target numeric(9, 2), open boolean);
INSERT INTO orders VALUES ('A-17', 'saw', 'Shelf', 500, true), ('A-18', 'saw', 'Door', 80, false);
