# The dashboard joins the orders again, so a corrected target shows at once, even while the machine stands.

page:
  name: production
  title: Production
  tables:
    - title: Open orders
      query: >
        SELECT machine_id, order_id, product, coalesce(made, 0) AS made, target, 100 * coalesce(made, 0) / target AS done
        FROM orders LEFT JOIN production USING (order_id) ORDER BY machine_id
    - {table: production, columns: [order_id, made]}
  columns:
    done: {unit: "%"}
