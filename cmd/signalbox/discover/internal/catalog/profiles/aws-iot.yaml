name: AWS IoT
topics:
  - pattern: '$aws/things/{thing}'
examples:
  - message: '$aws/things/fridge-8/shadow/update/documents {"previous":{"state":{"reported":{"temperature":4.0}},"version":11},"current":{"state":{"reported":{"temperature":4.6}},"metadata":{"reported":{"temperature":{"timestamp":1767247205}}},"version":12},"timestamp":1767247205}'
    row: {previous_reported_temperature: '4', thing: fridge-8}
