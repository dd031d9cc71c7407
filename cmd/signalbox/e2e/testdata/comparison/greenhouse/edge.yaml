mappings:
  - topic: "air/{id}"
    format: json
    stream: air
    time: {from: $.ts, clock: keep}
    columns:
      - {name: id, from: "{id}"}
      - {name: celsius, from: "$.celsius", type: BIGINT}
  - topic: "office/{id}"
    format: json
    stream: office
    time: {from: $.ts, clock: keep}
    columns:
      - {name: id, from: "{id}"}
      - {name: celsius, from: "$.celsius", type: BIGINT}
  - topic: "soil/{id}"
    format: json
    stream: soil
    time: {from: $.ts, clock: keep}
    columns:
      - {name: id, from: "{id}"}
      - {name: moisture, from: "$.moisture", type: BIGINT}
