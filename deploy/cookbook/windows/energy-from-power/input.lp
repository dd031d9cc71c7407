machine,machine_id=m1 power=1000 1800000000
machine,machine_id=m1 power=2000 1800001800
machine,machine_id=m1 power=2000 1800004500
machine,machine_id=m1 power=0 1800005400
