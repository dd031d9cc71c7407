name: DSMR reader
topics:
  - pattern: dsmr
examples:
  - message: dsmr/reading/electricity_currently_delivered 0.417
    row: {electricity_currently_delivered: '0.417'}
