machine,machine_id=m1 state="run" 1800000000
machine,machine_id=m1 state="stop" 1800001800
machine,machine_id=m1 state="run" 1800002700
machine,machine_id=m1 state="run" 1800003700
