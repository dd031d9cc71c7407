name: Signal K
topics:
  - pattern: 'vessels/{vessel:self}'
examples:
  - message: 'vessels/self/delta {"context":"vessels.self","updates":[{"$source":"n2k.115","timestamp":"2026-01-01T06:00:05.100Z","values":[{"path":"navigation.speedOverGround","value":3.08},{"path":"environment.depth.belowKeel","value":4.9}]}]}'
    row: {navigation_speed_over_ground: '3.08', vessel: self}
