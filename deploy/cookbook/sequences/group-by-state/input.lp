machine,machine_id=m1 state="run",power=5 1800000000
machine,machine_id=m1 state="run",power=7 1800000060
machine,machine_id=m1 state="stop",power=0 1800000120
machine,machine_id=m1 state="run",power=6 1800000180
machine,machine_id=m1 state="stop",power=0 1800000240
