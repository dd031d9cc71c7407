package ddl

import (
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// HasConstantPayload reports a streaming table whose query selects a literal as its payload, such as 'ON'.
func (r *Relation) HasConstantPayload() bool {
	if r.Kind != KindStreaming || r.Destinations.Payload == "" {
		return false
	}
	i := Ordinal(r.Schema, r.Destinations.Payload)
	if i < 0 {
		return false
	}

	field := r.Schema.Fields[i]
	from, payload, _ := plan.OriginOrJoin(r.Query.Root, expr.NewColumn(i, field.Name, field.Type))
	if from == nil {
		return false
	}
	_, isConstant := expr.Constant(payload)
	return isConstant
}
