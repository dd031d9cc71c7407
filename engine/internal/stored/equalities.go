package stored

import (
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// Equalities returns the values that a plan's filter allows for STRING columns of a table, by column name. It returns
// nothing if the table is read more than once.
func Equalities(root plan.Node, table string) map[string][]string {
	allowed, scans := map[string][]string{}, 0
	for n := range plan.All(root) {
		switch n := n.(type) {
		case *plan.Scan:
			if strings.EqualFold(n.Table, table) {
				scans++
			}
		case *plan.Filter:
			s, ok := n.Input.(*plan.Scan)
			if !ok || !strings.EqualFold(s.Table, table) {
				continue
			}
			for _, cond := range plan.SplitAnd(n.Cond) {
				if c, values := equality(cond); values != nil {
					allowed[s.Out.Fields[c].Name] = values
				}
			}
		}
	}
	if scans != 1 {
		return nil
	}
	return allowed
}

// equality reads column = 'a', also with further values after OR.
func equality(cond expr.Expr) (ordinal int, values []string) {
	switch op, args := expr.OperatorOf(cond); op {
	case "or":
		left, some := equality(args[0])
		if right, more := equality(args[1]); left == right && some != nil && more != nil {
			return left, append(some, more...)
		}
	case "=":
		for i := range args {
			ordinal, plain := expr.ColumnOrdinal(args[i])
			if value, constant := expr.Constant(args[1-i]); plain && constant && args[i].Type().Kind == column.String {
				return ordinal, []string{value.S}
			}
		}
	}
	return 0, nil
}
