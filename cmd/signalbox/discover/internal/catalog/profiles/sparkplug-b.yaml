name: Sparkplug B
topics:
  - pattern: 'spBv1.0/STATE/#'
    skip: status of a Sparkplug host application
  - pattern: 'spBv1.0/{group_id}/NCMD/#'
    skip: commands to devices
  - pattern: 'spBv1.0/{group_id}/DCMD/#'
    skip: commands to devices
  - pattern: 'spBv1.0/{group_id}/*/{node}/{device}'
  - pattern: 'spBv1.0/{group_id}/*/{node}'
    name: Sparkplug B node
examples:
  - message: 'spBv1.0/plant/DDATA/gw1/pump1 [{"time":NOW000,"pressure":2.5}]'
    row: {device: pump1, pressure: '2.5'}
