package ddl

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/feature"
)

// Endpoint has the options that send a table to an HTTP endpoint. The endpoint is a sink, which has the same name.
type Endpoint struct {
	Name   string // empty if the table has no endpoint
	Format EndpointFormat
	Tags   string        // comma-separated columns; if empty, Relation.Point chooses them
	Late   bool          // send a payload even if its URL has had a newer one
	MaxAge time.Duration // the maximum age of a payload; 0 if unlimited
}

// EndpointFormat says how rows become the body of a request.
type EndpointFormat string

// The formats. Only JSONObject has one row per request.
const (
	JSONObject   EndpointFormat = "json"
	JSONArray    EndpointFormat = "json_array"
	JSONLines    EndpointFormat = "json_lines"
	LineProtocol EndpointFormat = "line_protocol"
)

// IsEndpointCommand reports a table whose payload never follows a newer one to the same URL.
func (d Destinations) IsEndpointCommand() bool {
	return d.Endpoint.Name != "" && d.Payload != "" && !d.Endpoint.Late
}

// SendsPoints reports whether the table's endpoint gets its rows as line protocol. A point overwrites its earlier
// versions, so sending it again does no harm.
func (d Destinations) SendsPoints() bool {
	return d.Endpoint.Name != "" && d.Payload == "" && d.Endpoint.Format == LineProtocol
}

// SendsJSON reports whether the table's endpoint gets its rows as JSON. The receiver may act on each of them.
func (d Destinations) SendsJSON() bool { return d.Endpoint.Name != "" && d.EndpointRetracts() }

// EndpointRetracts reports whether the requests to the endpoint can say that a row is retracted.
func (d Destinations) EndpointRetracts() bool {
	return d.Payload == "" && d.Endpoint.Format != LineProtocol
}

const (
	endpoint       = "endpoint"
	endpointFormat = "endpoint_format"
	endpointTags   = "endpoint_tags"
	endpointMaxAge = "endpoint_max_age"
)

func isEndpointOption(key string) bool {
	return slices.ContainsFunc(endpointOptions(), func(o option[Relation]) bool { return o.key == key })
}

func endpointOptions() []option[Relation] {
	return []option[Relation]{
		{key: endpoint, since: feature.Endpoints, read: readEndpoint},
		{key: endpointFormat, since: feature.Endpoints, read: readEndpointFormat},
		{key: endpointTags, since: feature.Endpoints, read: readEndpointTags},
		{key: EndpointLate, since: feature.Endpoints, read: func(o sql.Option, r *Relation) error {
			r.payloadOptions.endpoint = true
			return readBool(o, &r.Destinations.Endpoint.Late)
		}},
		{key: endpointMaxAge, since: feature.Endpoints, read: func(o sql.Option, r *Relation) error {
			return readMaxAge(o, &r.Destinations.Endpoint.MaxAge)
		}},
	}
}

var endpointSyntax = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,63}$`)

// CheckEndpointName returns an error if the name is malformed, or is that of another sink.
func CheckEndpointName(name string) error {
	if !endpointSyntax.MatchString(name) {
		return errors.New("the name of an endpoint has up to 64 lower-case letters, digits, _ and -, and begins with a letter")
	}
	if slices.Contains([]string{"cassandra", "files", "hbase", "kafka", "mqtt", "postgres", "sqlite"}, name) {
		return fmt.Errorf("%s is the name of another sink, so no endpoint can have it", name)
	}
	return nil
}

func readEndpoint(o sql.Option, r *Relation) error {
	to := &r.Destinations.Endpoint
	to.Name = strings.ToLower(o.Value)
	if err := CheckEndpointName(to.Name); err != nil {
		return Errorf(o.ValuePos, "INVALID_OPTION", "endpoint names one of the endpoints in core.yaml, which has its URL: %v", err)
	}

	if to.Format == "" {
		to.Format = JSONObject
	}
	return nil
}

func readEndpointFormat(o sql.Option, r *Relation) error {
	format := EndpointFormat(strings.ToLower(o.Value))
	if !slices.Contains([]EndpointFormat{JSONObject, JSONArray, JSONLines, LineProtocol}, format) {
		return Errorf(o.ValuePos, "INVALID_OPTION",
			"endpoint_format is json, json_array, json_lines or line_protocol, not '%s'", o.Value)
	}
	r.Destinations.Endpoint.Format = format
	return nil
}

func readEndpointTags(o sql.Option, r *Relation) error {
	var tags []string
	for name := range strings.SplitSeq(o.Value, ",") {
		tag, err := resultColumn(o, strings.TrimSpace(name), r.Schema)
		if err != nil {
			return err
		}
		tags = append(tags, tag)
	}
	r.Destinations.Endpoint.Tags = strings.Join(tags, ",")
	return nil
}

// checkEndpoint refuses the options that do not fit each other or the query. The table's properties must be derived.
func (r *Relation) checkEndpoint(written []sql.Option) error {
	to := r.Destinations
	for _, o := range written {
		switch {
		case o.Key == endpointTags && !r.hasPoints():
			return Errorf(o.Pos, "INVALID_OPTION", "endpoint_tags needs endpoint_format 'line_protocol', and no payload")
		case (o.Key == EndpointLate || o.Key == endpointMaxAge) && to.Payload == "":
			return Errorf(o.Pos, "INVALID_OPTION", "%s is for commands, and needs the option payload", o.Key)
		case o.Key == endpointFormat && r.hasPoints():
			if err := r.checkPoint(); err != nil {
				return Errorf(o.ValuePos, "INVALID_OPTION", "%v", err)
			}
		}
	}
	return nil
}

// EndpointWarnings lists the ways in which the data at a table's endpoint can diverge from the table. The table's
// inputs must be in the catalog.
func (c *Catalog) EndpointWarnings(r *Relation) (warnings []string) {
	to := r.Destinations
	if to.Endpoint.Name == "" {
		return nil
	}

	if !to.EndpointRetracts() && c.MayRetract(r) {
		format := "line protocol"
		if to.Payload != "" {
			format = "a payload"
		}
		warnings = append(warnings, fmt.Sprintf("it can retract rows, and %s cannot say so: the endpoint %s keeps them. "+
			"Send the rows as JSON, which has _deleted, if that matters", format, to.Endpoint.Name))
	}

	if text := c.AmbiguousPoints(r); text != "" {
		warnings = append(warnings, text)
	}
	return warnings
}

// AmbiguousPoints explains that two rows of a table may become the same point, or returns "". r may be nil.
func (c *Catalog) AmbiguousPoints(r *Relation) string {
	if r == nil || !r.hasPoints() || c.pointIdentifiesRow(r, r.Point()) {
		return ""
	}

	point := r.Point()
	return fmt.Sprintf("its time and tags (%s) are not known to identify a row, and points that share them overwrite "+
		"each other: select the columns that tell rows apart, and list them in the option endpoint_tags",
		strings.Join(append([]string{point.Time}, point.Tags...), ", "))
}

// MayRetract reports whether readings, or the passing of time, can take a row out of a table. It is for warnings, and
// errs towards true.
func (c *Catalog) MayRetract(r *Relation) bool {
	retracts := func(x *Relation) bool {
		if !isUpdating(x) {
			return false
		}
		expires := x.Options.StateTTL != 0 && plan.Changing(x.Query.Root)
		return expires || plan.Any(x.Query.Root, dropsRevisedRows)
	}
	return isUpdating(r) && slices.ContainsFunc(append(c.Dependencies(r.Reads), r), retracts)
}

// dropsRevisedRows reports whether an operator of an updating table can retract a row without replacing it.
func dropsRevisedRows(n plan.Node) bool {
	isRevised := func(n plan.Node) bool {
		scan, isScan := n.(*plan.Scan)
		_, isAggregate := n.(*plan.Aggregate)
		return (isAggregate && plan.IsStreaming(n)) || isTopN(n) || (isScan && scan.Changelog != plan.AppendOnly)
	}

	switch n := n.(type) {
	case *plan.Recompute:
		return true
	case *plan.Filter:
		return n.Fades || (!isTopN(n.Input) && plan.Any(n.Input, isRevised))
	case *plan.Aggregate:
		return n.Kind == plan.SessionWindow || (len(n.Keys) > 0 && plan.Changing(n.Input))
	case *plan.Join:
		return plan.Any(n, isRevised)
	}
	return false
}

// EditRecomputesForEndpoint reports whether a table has an endpoint, and its current values are recomputed in the log
// entry that edits it.
func (c *Catalog) EditRecomputesForEndpoint(r *Relation) bool {
	if r.Destinations.Endpoint.Name == "" || r.Changelog != plan.Upsert {
		return false
	}
	return plan.Changing(r.Query.Root) || plan.Has[*plan.Recompute](r.Query.Root) || !c.ChangesWithTime(r)
}

// ChangesWithTime reports whether a log entry without readings can change a table. It errs towards true.
func (c *Catalog) ChangesWithTime(r *Relation) bool {
	changes := func(x *Relation) bool {
		return x.Kind == KindStreaming && (x.Options.StateTTL != 0 || plan.Any(x.Query.Root, dependsOnTime))
	}
	return slices.ContainsFunc(append(c.Dependencies(r.Reads), r), changes)
}

// dependsOnTime reports an operator that reads the clock, or may hold rows until a watermark has passed them.
func dependsOnTime(n plan.Node) bool {
	if slices.ContainsFunc(slices.Collect(plan.Exprs(n)), expr.AsksTime) {
		return true
	}

	switch n := n.(type) {
	case *plan.Aggregate, *plan.Analytic, *plan.Dedup:
		return plan.IsStreaming(n) && !plan.Changing(n)
	case *plan.Join:
		return plan.IsStreaming(n.Left) && plan.IsStreaming(n.Right) && !plan.Changing(n)
	}
	return false
}
