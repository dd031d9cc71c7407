-- How do I use a model that was trained elsewhere?
--
-- A linear or logistic regression is a weighted sum. Here its coefficients are in a static table, with a row for each
-- bus line. `signalbox apply model=model.csv` replaces the coefficients while the query runs, and later readings use
-- the new ones.
--
-- If a model has many coefficients, store them in one string column `weights`, as `[0.08, -0.05]`. The sum is then
-- `aggregate(zip_with(array(b.passengers, b.speed), from_json(m.weights, 'ARRAY<DOUBLE>'), (x, w) -> x * w), m.base,
-- (a, b) -> a + b)`.
--
-- You can write a small decision tree as a `CASE` expression. Larger models (ONNX, neural networks) cannot run in
-- Signalbox: send the readings to a sink (docs/sinks.md), and bring the answers back as a stream.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --table model=model.csv --input input.lp --unit s --batch-rows 1 \
--       --query query.sql

SELECT b.time, b.bus_id, round(1 / (1 + exp(-(m.base + m.per_passenger * b.passengers + m.per_km_h * b.speed))), 2) AS late
FROM STREAM bus b JOIN model m ON m.line = b.line
