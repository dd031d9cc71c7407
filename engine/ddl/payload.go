package ddl

import (
	"slices"
	"strings"

	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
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

// The options that say whether a table's payloads are events ('true') or commands ('false').
const (
	MQTTLate     = "mqtt_late"
	EndpointLate = "endpoint_late"
)

// Controls is the option that names what a table's commands act on; see Dating.Controls.
const Controls = "controls"

type payloadOptions struct {
	// mqtt and endpoint say whether the table sets mqtt_late and endpoint_late, be it to their default; see Origins.
	mqtt, endpoint bool
	controls       string
}

func readControls(o sql.Option, r *Relation) error {
	r.payloadOptions.controls = strings.ToLower(strings.TrimSpace(o.Value))
	if r.payloadOptions.controls == "" {
		return Errorf(o.ValuePos, "INVALID_OPTION", "controls names what the table's commands act on, such as 'pump'")
	}
	return nil
}

// Origins says which devices the payloads of a table come from. If those of several devices share a topic or a URL, they
// are either events, which must all arrive, or commands for one actuator, of which an older one must not follow a newer
// one. Only the user knows which. Origins follows from Shape, so it may decide a refusal or a notice, but no output.
type Origins struct {
	columns []string // the columns that tell the devices apart
	unnamed bool     // there are several devices, and no columns tell them apart
	written payloadOptions
}

// Origins describes a table with a payload, whose inputs are in the catalog.
func (c *Catalog) Origins(r *Relation) Origins {
	shape := r.Shape()
	if r.Destinations.Payload == "" || shape.Single {
		return Origins{}
	}

	// keyWidth is the fewest columns that name a device in one of the streams.
	keyWidth := 0
	for _, x := range c.Dependencies(r.Reads) {
		if n := len(x.Shape().Entity); x.Kind == KindStream && n > 0 && (keyWidth == 0 || n < keyWidth) {
			keyWidth = n
		}
	}

	// An aggregation that selects its groups makes one series of several devices.
	isGrouped := c.Classify(r).Rows != OfReading && (len(shape.Key) > 0 || len(shape.Entity) > 0)
	return Origins{columns: shape.Entity, unnamed: !isGrouped && len(shape.Entity) < keyWidth, written: r.payloadOptions}
}

// AreUndeclared reports whether several devices share a topic or URL with these placeholders, and the table lacks the
// option, which is MQTTLate or EndpointLate.
func (o Origins) AreUndeclared(option string, placeholders []string) bool {
	if (option == MQTTLate && o.written.mqtt) || (option == EndpointLate && o.written.endpoint) {
		return false
	}
	return o.unnamed || slices.ContainsFunc(o.columns, func(name string) bool { return !containsFold(placeholders, name) })
}
