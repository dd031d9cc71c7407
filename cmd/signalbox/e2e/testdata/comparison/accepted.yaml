# Where this build differs from the last release on purpose. Only the correction of a wrong result belongs here.
# A key names an observation, `wrong` says what the release does, and `now` is what this build must show.
release: ca784037
differences:
  building/rejected messages:
    wrong: A mapping with wildcards reads the cluster's marker, and rejects it.
    now: [{found: false}]
    upgraded: [{found: true}]
  bus/Cassandra settings of route_load:
    wrong: Rows that expire after 3 days get a compaction window of 15 days.
    now:
      - compaction: {compaction_window_size: "3", compaction_window_unit: HOURS}
        default_time_to_live: 63072000
        gc_grace_seconds: 864000
  bus/stops:
    wrong: A GeoJSON file of points turns their positions NULL.
    now: [{name: Depot, lat: 60.21, lon: 24.97}, {name: Market, lat: 60.17, lon: 24.95}]
  bus/subscriber of full_bus:
    wrong: Rows of a backlog are not published, nor more than one of a batch.
    now: []
  bus/subscriber of route_load:
    wrong: The windows that a backlog revises are not published.
    now: []
  metering/consumption:
    wrong: An import with a further column turns every difference NULL.
    now: [{id: a, kwh: null}, {id: a, kwh: 4}, {id: a, kwh: 7}]
  metering/consumption in PostgreSQL:
    wrong: An import with a further column turns every difference NULL.
    now: [{id: a, kwh: 4}, {id: a, kwh: 7}, {id: a, kwh: null}]
  metering/one file per quantity:
    wrong: The second file adds a second reading at each time.
    now:
      - {id: a, site: north, kwh: 2, volts: 230}
      - {id: a, site: north, kwh: 2, volts: 230}
      - {id: pulse, site: null, kwh: null, volts: null}
  metering/receipts in PostgreSQL:
    wrong: After a restore, an import holds back a table from which the role may not delete.
    now: [{id: c1, wh: 260}, {id: c2, wh: 700}, {id: c3, wh: 900}]
  metering/registers:
    wrong: An import with a further column adds a second reading at each time.
    now: [{id: a, kwh: 500, tariff: night}, {id: a, kwh: 504, tariff: night}, {id: a, kwh: 511, tariff: night}]
  plant/ChillerTripped:
    wrong: Under a repeated timestamp, the alert never escalates.
    now:
      - hall notified firing value=12 group=site severity=ticket summary=The water has 12 °C
      - hall notified firing value=31 group=site severity=page summary=The water has 31 °C
      - hall retained firing
  plant/worsening fault:
    wrong: Under a repeated timestamp, the alert keeps its first value.
    now: [{value: "31", labels: {id: hall, severity: page}, annotations: {summary: The water has 31 °C}}]
  plant/guard that opens briefly:
    wrong: A fault and its end within one second count as one message, so nobody is told.
    now: [press notified firing value= group=site, press retained firing]
  plant/kiln beside a slow clock:
    wrong: One slow logger stops the windows and alerts of all kilns.
    now: [new notified firing value=1300 group=site, new retained firing]
  plant/subscriber of shift_log:
    wrong: A row that is older than the retained one is not published.
    now: []
  plant/subscriber of staffing:
    wrong: The revision of an earlier window is not published.
    now: []
