# In this dashboard, the key `annotate` turns each cell of the column `wanted` into a button. To use the buttons, a
# user needs the role `operate`. The column `state` shows what the machine has reported, so you can see whether it has
# obeyed.

page:
  name: switches
  title: Switches
  tables:
    - title: Machines
      query: >
        SELECT machine_id, wanted, state, time FROM machine_state LEFT JOIN switches USING (machine_id)
        ORDER BY machine_id
      annotate: {table: switches, column: wanted, values: ["ON", "OFF"]}
