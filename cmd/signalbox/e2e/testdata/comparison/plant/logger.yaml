idle_after: 10m # a stall of the test must not look like a pause of the logger
mappings:
  - topic: "kiln/{id}"
    format: json
    stream: kiln
    time: {from: $.ts, clock: keep}
    columns:
      - {name: id, from: "{id}"}
      - {name: celsius, from: "$.celsius", type: BIGINT}
