machine,machine_id=m1 state="run" 1800036000
machine,machine_id=m1 state="stop" 1800061200
machine,machine_id=m1 state="run" 1800068400
