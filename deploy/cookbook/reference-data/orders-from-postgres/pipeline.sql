-- How do I compare production with the orders in PostgreSQL?
--
-- This recipe joins the stream `machine` with tables that change all day (docs/reference-data.md).
--
-- Each machine reports in `n` how many pieces it has made since its last reading. The ERP system knows which order is
-- open on which machine. erp.pgsql creates such a table in PostgreSQL, and core.yaml names the database.
--
-- The static table follows the open orders. Each reading counts for the order that is open when the reading is
-- processed.
--
-- The key of `orders` is `machine_id`, so a reading joins at most one order, and no piece is counted twice. If the
-- database has two open orders on one machine, the poll fails (docs/reference-data.md#when-a-poll-fails), and `orders`
-- is unchanged.
--
-- Readings that a network outage has delayed count for the order that is open when they arrive. If that matters, poll
-- the start and end of each order too, and join by time (deploy/cookbook/joins/price-at-the-time).
--
-- Apply it to a running node, in this folder:
--   signalbox apply ../../schema.sql .

CREATE TABLE orders (machine_id STRING, order_id STRING, product STRING, target BIGINT)
OPTIONS (key 'machine_id', source 'erp', every '2 seconds', allow_empty 'true',
  query 'SELECT machine AS machine_id, id AS order_id, product, target FROM orders WHERE open');

CREATE STREAMING TABLE production OPTIONS (mode 'update', state_ttl '90 days') AS
SELECT order_id, max(time) AS time, sum(n) AS made
FROM STREAM machine JOIN orders USING (machine_id)
GROUP BY order_id;
