groups:
  - name: fleet
    rules:
      - {alert: Full, from: bus, by: [bus], expr: passengers >= 60, annotations: {summary: "{{ $value }} on board"}}
      - {alert: FullForADay, from: bus, by: [bus], expr: passengers >= 60 AND route = 'r1', for: 24h}
      - {alert: RouteFull, from: route_load, by: [route], expr: peak >= 60 AND route = 'r1'}
      - {alert: ChargerHot, from: charger, expr: celsius > 80}
      - {alert: BeaconSilent, from: beacon, by: [beacon], absent_for: 10s}
  - name: signalbox
    rules:
      - {alert: SiteOffline, from: "`$health`", by: [agent], expr: state = 'offline' AND agent = 'tunnel'}
receivers:
  - {name: phone, url: "SERVER/hook/phone", wait: 0s}
  - {name: alertmanager, url: "alertmanager+SERVER/alertmanager", match: [alertname=ChargerHot]}
