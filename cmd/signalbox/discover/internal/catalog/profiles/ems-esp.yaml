name: EMS-ESP
topics:
  - pattern: ems-esp
examples:
  - message: 'ems-esp/boiler_data {"heatingactive":"on","selflowtemp":55,"curflowtemp":53.4,"burngas":"on","burnstarts":41207,"servicecode":"-H"}'
    row: {device: boiler_data, selflowtemp: '55'}
