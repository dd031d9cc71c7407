package catalog

import (
	"slices"
	"strings"

	"signalbox/core/fsm"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/lists"
)

// HealthSQL declares $health as it is at fsm.FleetLevel.
func HealthSQL() string { return HealthSQLAt(fsm.FleetLevel) }

// HealthSQLAt declares $health as it is at a feature level.
func HealthSQLAt(level int) string {
	columns := lists.Map(fsm.HealthSchemaAt(level).Fields, func(f column.Field) string {
		return f.Name + " " + strings.ToUpper(f.Type.String())
	})
	return "CREATE STREAM `" + ddl.HealthStream + "` (" + strings.Join(columns, ", ") + ")"
}

// mentionsHealth reports whether a user's change may read $health.
func mentionsHealth(c *ddl.Change) bool {
	mentions := func(f ddl.File) bool { return strings.Contains(f.Text, ddl.HealthStream) }
	return c.Set != ddl.SystemSet && slices.ContainsFunc(c.Rules, mentions)
}

// declareHealth gives $health to an engine outside a cluster, so that rules over it can be checked and tested.
func declareHealth(e *engine.Engine) error {
	p, err := e.Plan(ddl.Change{Set: ddl.SystemSet, SQL: []ddl.File{{Text: HealthSQLAt(engine.Level)}}})
	if err != nil {
		return err
	}
	return p.Commit()
}
