receivers:
  - {name: manager, url: "SERVER/hook/manager", match: [alertname=Full, bus=~"b01|b02|b03"], after: 1s, wait: 1s}
