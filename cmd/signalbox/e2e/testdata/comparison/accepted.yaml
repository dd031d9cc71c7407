# Where this build differs from the last release on purpose: a corrected result, or a safer default.
# A key names an observation, `wrong` says what the release does, and `now` is what this build must show.
release: 63da49fe
differences:
  greenhouse/built-in alerts:
    wrong: An older command follows a newer one without a notice, although the tables do not say what they control.
    now: []
    upgraded: [ResultsIncomplete]
