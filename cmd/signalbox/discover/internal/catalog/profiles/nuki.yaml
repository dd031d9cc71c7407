name: Nuki
match: '^nuki/\w+/lockActionEvent '
values:
  - {field: lockActionEvent, positions: 'action_code, action_trigger_code, action_auth_id, action_keypad_id, action_auto_unlock'}
examples:
  - message: 'nuki/3A7C41E9/lockActionEvent 2,0,4021#,0,0'
    row: {action_auth_id: '40215'}
