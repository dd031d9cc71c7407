name: Cumulocity SmartREST
match: '(^|/)s/us\S* (200,[^,]+,[^,]+,-?[\d.]+(,[^,]*(,[\dTZ:.+-]+)?)?)+$'
match_all: true
values:
  - {field: '.*', positions: 'template_code, measurement, series, value, unit, time'}
examples:
  - message: 's/us/freezer-02 200,c8y_Temperature,T,-21.#,C'
    row: {value: '-21.5'}
