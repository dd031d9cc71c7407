machine,machine_id=m1 power=1000 1800000000
machine,machine_id=m1 power=1000 1800005400
