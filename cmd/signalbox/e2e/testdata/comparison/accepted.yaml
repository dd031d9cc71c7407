# Where this build differs from the last release on purpose. Only the correction of a wrong result belongs here.
# A key names an observation, `wrong` says what the release does, and `now` is what this build must show.
release: a91b065c
differences: {}
