mappings:
  - topic: "polled/{id}"
    format: json
    stream: polled
    time: {from: $.ts, clock: keep}
    columns:
      - {name: id, from: "{id}"}
      - {name: wet, from: "$.wet", type: BOOLEAN}
  - topic: "leak/{id}"
    format: json
    stream: leak
    time: {from: $.ts}
    columns:
      - {name: id, from: "{id}"}
      - {name: wet, from: "$.wet", type: BOOLEAN}
  - topic: "probe/{id}"
    format: json
    stream: probe
    time: {from: $.ts}
    columns:
      - {name: id, from: "{id}"}
      - {name: celsius, from: "$.celsius", type: DOUBLE}
  - topic: "radio/{id}"
    format: json
    stream: radio
    time: {from: $.ts}
    columns:
      - {name: id, from: "{id}"}
      - {name: rssi, from: "$.rssi", type: BIGINT}
  - topic: "door/{id}"
    format: json
    stream: door
    time: {from: $.ts}
    columns:
      - {name: id, from: "{id}"}
      - {name: open, from: "$.open", type: BOOLEAN}
  - topic: "{wing}/{floor}/{id}"
    format: json
    stream: room
    time: {from: $.ts}
    columns:
      - {name: id, from: "{id}"}
      - {name: co2, from: "$.co2", type: BIGINT}
