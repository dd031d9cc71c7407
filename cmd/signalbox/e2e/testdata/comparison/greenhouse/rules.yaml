groups:
  - name: site
    rules:
      - {alert: TooHot, from: air, expr: celsius > 35, by: [id]}
