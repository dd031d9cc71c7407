groups:
  - name: site
    rules:
      - alert: LongSession
        from: charger
        expr: wh > 100000
        by: [id]
