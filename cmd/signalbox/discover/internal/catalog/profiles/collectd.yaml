name: collectd
topics:
  - pattern: 'collectd/{host}/{plugin}'
match: '^collectd/\S+ \d+(\.\d+)?:[^:]+:'
values:
  - {field: load, positions: 'time, load_1, load_5, load_15'}
  - {field: 'if_(octets|packets|errors|dropped)', positions: 'time, received, sent'}
  - {field: 'disk_(octets|ops|time|merged)', positions: 'time, read, written'}
examples:
  - message: 'collectd/nas/load/load 1767247201.5:0.96:0.75:0.7'
    row: {host: nas, load_1: '0.96', plugin: load}
  - message: 'collectd/nas/load/load NOW.078:0.96:0.7#:0.7'
    row: {load_5: '0.75'}
