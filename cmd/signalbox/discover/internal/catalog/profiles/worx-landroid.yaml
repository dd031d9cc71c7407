name: Worx Landroid
match: '/commandOut .*"dmp" ?: ?\['
values:
  - {field: dmp, positions: 'pitch °, roll °, yaw °'}
examples:
  - message: 'DB510/F0FE6B8C41D2/commandOut {"dat":{"ls":1,"dmp":[0.9,1.2,175.#]}}'
    row: {yaw: '175.5'}
