package catalog

import (
	"slices"
	"strings"

	"signalbox/core/fsm"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/lists"
)

// HealthSQL declares $health as it is at fsm.FleetLevel.
func HealthSQL() string { return HealthSQLAt(fsm.FleetLevel) }

// HealthSQLAt declares $health as it is at a feature level.
func HealthSQLAt(level int) string { return createStream(fsm.HealthSchemaAt(level)) }

// ConditionsSQL declares $conditions.
func ConditionsSQL() string { return createStream(fsm.ConditionsSchema) }

func createStream(schema *column.Schema) string {
	columns := lists.Map(schema.Fields, func(f column.Field) string {
		return f.Name + " " + strings.ToUpper(f.Type.String())
	})
	return "CREATE STREAM `" + schema.Name + "` (" + strings.Join(columns, ", ") + ")"
}

// mentionsHealth reports whether a user's change may read $health or $conditions.
func mentionsHealth(c *ddl.Change) bool {
	mentions := func(f ddl.File) bool {
		return strings.Contains(f.Text, ddl.HealthStream) || strings.Contains(f.Text, ddl.ConditionsStream)
	}
	return c.Set != ddl.SystemSet && slices.ContainsFunc(c.Rules, mentions)
}

// declareHealth declares $health and $conditions on an engine outside a cluster, so that rules over them can be checked
// and tested.
func declareHealth(e *engine.Engine) error {
	p, err := e.Plan(ddl.Change{Set: ddl.SystemSet,
		SQL: []ddl.File{{Text: HealthSQLAt(engine.Level)}, {Text: ConditionsSQL()}}})
	if err != nil {
		return err
	}
	return p.Commit()
}
