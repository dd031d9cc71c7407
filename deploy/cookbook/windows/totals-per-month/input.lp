machine,machine_id=m1 power=5 1800000000
machine,machine_id=m1 power=7 1800000060
machine,machine_id=m1 power=9 1802000000
