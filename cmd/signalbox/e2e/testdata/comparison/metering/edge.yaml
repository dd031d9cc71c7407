mappings:
  - topic: "charger/{id}"
    format: json
    stream: charger
    time: {from: $.ts}
    columns:
      - {name: id, from: "{id}"}
      - {name: wh, from: "$.wh", type: BIGINT}
  - topic: "usage/{id}"
    format: json
    stream: usage
    time: {from: $.ts, clock: keep}
    columns:
      - {name: id, from: "{id}"}
      - {name: kwh, from: "$.kwh", type: DOUBLE}
  - topic: "receipt/{id}"
    format: json
    stream: receipt
    time: {from: $.ts}
    columns:
      - {name: id, from: "{id}"}
      - {name: wh, from: "$.wh", type: BIGINT}
