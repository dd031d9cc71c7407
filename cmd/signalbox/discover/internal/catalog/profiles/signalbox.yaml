name: Signalbox
priority: 2
topics:
  - pattern: 'signalbox/#'
    skip: alerts of Signalbox itself
