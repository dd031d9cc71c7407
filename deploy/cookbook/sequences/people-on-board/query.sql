-- How do door counters become the number of people on board?
--
-- `counter_increase` is computed for each door, and the outer query adds up the doors. A counter that falls is taken to
-- have restarted at 0. Here the front door adds 10 - 2 = 8 people, and the rear door, whose counters have restarted,
-- adds 2 - 1 = 1. The result is right if the bus was empty at the first reading.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT bus_id, sum(boarded - alighted) AS on_board
FROM (SELECT bus_id, door, counter_increase(boarded, time) AS boarded, counter_increase(alighted, time) AS alighted
      FROM STREAM door GROUP BY bus_id, door)
GROUP BY bus_id
