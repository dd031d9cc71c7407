name: Home Assistant
priority: 2
topics:
  - pattern: 'homeassistant/+/+/config'
    name: Home Assistant discovery
    skip: 'device metadata, not readings'
  - pattern: 'homeassistant/+/+/+/config'
    name: Home Assistant discovery
    skip: 'device metadata, not readings'
  - pattern: 'homeassistant/{domain}/{entity}'
examples:
  - message: homeassistant/light/hall/brightness 180
    row: {brightness: '180', domain: light, entity: hall}
