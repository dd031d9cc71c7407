machine,machine_id=m1 state="start" 1800000000
machine,machine_id=m2 state="start" 1800000050
machine,machine_id=m1 state="ready" 1800000100
machine,machine_id=m2 state="ready" 1800001050
