endpoints:
  - {name: erp, url: "SERVER/endpoint"}
