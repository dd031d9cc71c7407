# Where this build differs from the last release on purpose. Only the correction of a wrong result belongs here.
# A key names an observation, `wrong` says what the release does, and `now` is what this build must show.
release: da59140d
differences:
  building/dead sensor with a last seen time:
    wrong: The agent replaces the repeated time, so a dead sensor is never missed.
    now: [dead notified firing, dead retained no-data]
  building/last seen times:
    wrong: The agent replaces a timestamp that is repeated on purpose.
    now: [{unchanged: true}]
  bus/TTL that the owner set:
    wrong: A restart resets it to 90 days.
    now: [{default_time_to_live: 604800}]
  feed/running total:
    wrong: The readings of a steadily delayed feed are lost.
    now: [{complete: true}]
  feed/windows without lateness:
    wrong: The readings of a steadily delayed feed are lost.
    now: [{complete: true}]
  metering/bare events:
    wrong: A file with only times and devices is not imported.
    now: [{n: 1}]
  metering/status of importing bare events:
    wrong: The file is refused.
    now: 0
  metering/charging session:
    wrong: The agent replaces the repeated start time, so one session becomes many.
    now: [{one_session: true, wh: 500}]
  metering/edited table after an import:
    wrong: The total stays 11 once a column was added.
    now: [{kwh: 111}]
  metering/edited table after forget:
    wrong: The total keeps the forgotten device once a column was added.
    now: [{kwh: 101}]
  metering/one file per quantity:
    wrong: The values of the second file are dropped as duplicates.
    now: [{kwh: 48, volts: 5520}]
  metering/panels:
    wrong: A default range cuts the week to 6 hours, and empties yesterday.
    now: {Total: "120", week: 120 rows, yesterday: 24 rows}
  plant/archive after its folder was moved:
    wrong: The archive stops.
    now: true
  building/cached leak:
    wrong: A repeated leak of five days ago notifies.
    now: [kitchen notified firing, kitchen retained firing]
  building/dead probe:
    wrong: Unchanged repeats hide the silence from a rule that also has expr.
    now: [dead notified firing, dead retained no-data]
  building/door that is open across a restart:
    wrong: The restart is not counted towards `for`, so nobody is told.
    now: [cold-room notified firing, cold-room notified resolved, cold-room retained resolved]
  building/leak of a polled sensor:
    wrong: After repeats, the change is dropped as out of order, so nobody is told.
    now: [cellar notified firing, cellar notified resolved, cellar retained resolved]
  feed/rule on windows:
    wrong: The rule fires on half-filled windows.
    now: []
  metering/corrected time column in SQLite:
    wrong: Each reading is stored twice, under its old and its new time.
    now: [[48]]
  plant/retained row after an import:
    wrong: An imported older row replaces the newest one as the retained message.
    now: {signalbox/table/batches/oven: {kg: 7}}
  plant/state that never existed:
    wrong: A rule sees half of a message, and fires.
    now: []
  plant/steady loss:
    wrong: Half messages keep resetting `for`, so nobody is told.
    now: [pipe notified firing, pipe notified resolved, pipe retained resolved]
  shop/TooWarm during an outage:
    wrong: F07 stays pending for as long as the broker is down.
    now: [F03 notified firing, F03 retained firing, F07 notified firing, F07 retained firing]
