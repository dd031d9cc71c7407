# Davis WeatherLink Live, conditions by type
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM davis' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "davis/{station}"
    format: json
    stream: davis
    time: {from: "$.data.ts"}
    columns:
      - {name: station, from: "$.data.did"}
      - {name: fahrenheit, from: "$.data.conditions[?(@.data_structure_type == 1)].temp", type: DOUBLE}
      - {name: inhg, from: "$.data.conditions[?(@.data_structure_type == 3)].bar_sea_level", type: DOUBLE}
