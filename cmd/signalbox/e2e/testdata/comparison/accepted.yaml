# Where this build differs from the last release on purpose. Only the correction of a wrong result belongs here.
# A key names an observation, `wrong` says what the release does, and `now` is what this build must show.
release: a91b065c
differences:
  bus/a third export of a depot:
    wrong: It starts at once, so one export of another depot takes the last slot, and every report times out.
    now: [true, true, false]
  greenhouse/built-in alerts:
    wrong: It reports the alert that it has dropped as too large.
    now: []
  greenhouse/signs after a denial:
    wrong: An alert that is a byte longer than all before counts as too large, and is never sent.
    now: [sign/b1 firing, sign/b10 firing resolved, sign/b2 firing resolved]
  greenhouse/thermostat:
    wrong: The commands of the table with a DELAY are dropped as stale.
    now: [thermostat/desk 17 18 HEAT 21 22 OFF]
  greenhouse/topics:
    wrong: The sign whose alert counts as too large gets no message.
    now: [display/b1, display/b10, display/b2, gauge/b1, sign/b1, sign/b10, sign/b2, signalbox/cluster/+,
      signalbox/event/+/+/+, signalbox/state/+/+/+, thermostat/desk, thermostat/porch, valve/b1, vent/b1, vent/b10, vent/b2]
  greenhouse/valves:
    wrong: The executed command is published again after the broker has lost its retained messages.
    now: [valve/b1 WATER]
