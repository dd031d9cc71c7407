mappings:
  - topic: "channel/{id}"
    format: json
    stream: channel
    time: {from: $.ts}
    rows: $.values
    columns:
      - {name: id, from: "{id}"}
      - {name: tag, from: "@.tag", type: STRING}
      - {name: v, from: "@.v", type: DOUBLE}
  - topic: "shift/{id}"
    format: json
    stream: shift
    time: {from: $.ts}
    columns:
      - {name: id, from: "{id}"}
      - {name: staff, from: "$.staff", type: BIGINT}
  - topic: "batch/{id}"
    format: json
    stream: batch
    time: {from: $.ts}
    columns:
      - {name: id, from: "{id}"}
      - {name: kg, from: "$.kg", type: BIGINT}
  - topic: "kiln/{id}"
    format: json
    stream: kiln
    time: {from: $.ts}
    columns:
      - {name: id, from: "{id}"}
      - {name: celsius, from: "$.celsius", type: BIGINT}
  - topic: "guard/{id}"
    format: json
    stream: guard
    time: {from: $.ts}
    columns:
      - {name: id, from: "{id}"}
      - {name: open, from: "$.open", type: BOOLEAN}
  - topic: "chiller/{id}"
    format: json
    stream: chiller
    time: {from: $.ts}
    columns:
      - {name: id, from: "{id}"}
      - {name: tripped, from: "$.tripped", type: BOOLEAN}
      - {name: celsius, from: "$.celsius", type: BIGINT}
