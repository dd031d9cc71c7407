name: Marstek
topics:
  - pattern: 'hame_energy/+/App/#'
    skip: commands to devices
