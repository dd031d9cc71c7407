name: WLED
topics:
  - pattern: 'wled/{lamp}'
examples:
  - message: wled/shelf/g 128
    row: {g: '128', lamp: shelf}
