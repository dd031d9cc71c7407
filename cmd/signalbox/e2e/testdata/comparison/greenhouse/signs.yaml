# The script replaces BROKER.
receivers:
  - name: displays
    url: mqtt://BROKER
    match: [group=site]
    topic: "display/{id}"
    retain: true
    payload: "{{ .Status }}"
  - name: signs
    url: mqtt://BROKER
    match: [group=site]
    topic: "sign/{id}"
    payload: '{{ printf "%-160s" .Status }}' # four lines of 40 characters
