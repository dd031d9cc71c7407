# Where this build differs from the last release on purpose: a corrected result, or a safer default.
# A key names an observation, `wrong` says what the release does, and `now` is what this build must show.
release: 63da49fe
differences: {}
