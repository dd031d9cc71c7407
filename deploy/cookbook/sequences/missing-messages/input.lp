machine,machine_id=m1 n=1 1800000000
machine,machine_id=m1 n=2 1800000010
machine,machine_id=m1 n=5 1800000020
