# Name the database in `core.yaml` on every node, and restart the nodes.

sources:
  - name: erp
    url: postgres://signalbox:PASSWORD@erp.example.org/erp
