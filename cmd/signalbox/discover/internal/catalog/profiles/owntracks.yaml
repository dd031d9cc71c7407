name: OwnTracks
topics:
  - pattern: 'owntracks/{user}/{device}'
examples:
  - message: 'owntracks/anna/phone {"_type":"location","acc":12,"batt":77,"conn":"m","lat":60.4518,"lon":22.2666,"t":"u","tid":"an","tst":1767247205,"vel":0}'
    row: {batt: '77', device: phone, user: anna}
