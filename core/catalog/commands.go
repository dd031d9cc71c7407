package catalog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/core/deliver/sinkset"
	"signalbox/core/fsm"
	"signalbox/core/recompute"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
	"signalbox/internal/topic"
	"signalbox/sinks/commands"
)

// A command is a row that is sent as an instruction to a device, through an MQTT topic or an HTTP endpoint. Order
// matters: an older command must not follow a newer one on the same topic or URL.

// syncCommandsFor is how long a sync waits for the broker or the endpoint.
const syncCommandsFor = 20 * time.Second

// unsent returns the unsent commands of a sink.
func (c *Catalog) unsent(sink string) []commands.Unsent {
	return slices.DeleteFunc(slices.Collect(maps.Values(c.State.Unsent())), func(u commands.Unsent) bool { return u.Sink() != sink })
}

// endpointName returns the name of a sink if it is an endpoint, and "" otherwise.
func endpointName(sink *sinkset.Sink) string {
	if sink.Endpoint == nil {
		return ""
	}
	return sink.Name()
}

// syncCommands has the leader publish the newest payload of each topic that the condition command_unsent reports.
func (c *Catalog) syncCommands(ctx context.Context, sink *sinkset.Sink, r SyncRequest) error {
	if len(r.Tables) == 0 || r.From+r.To != "" {
		return errcode.Errorf(errcode.Invalid, "rows can be resent to databases, but not to %s: use signalbox export. "+
			"To send the commands that status reports as unsent, give --table, without --from and --to", r.Sink)
	}
	if err := c.needs("sinks sync "+r.Sink, feature.UnsentCommands); err != nil {
		return err
	}

	var tables []string
	for _, name := range r.Tables {
		t, found := recompute.FindTable(c.State.Tables(), name)
		retainsPayload := found && t.Destinations.MQTTRetain && t.Destinations.Payload != ""
		if !found || (!t.Destinations.IsCommand() && !retainsPayload) {
			return errcode.Errorf(errcode.Invalid, "%q is no table of commands, which has mqtt_topic and payload, and not "+
				"mqtt_late. Other rows cannot be resent to %s: use signalbox export", name, r.Sink)
		}
		tables = append(tables, t.Name)
	}
	return c.sendUnsent(ctx, sink, tables)
}

// sendUnsent asks the leader to send the unsent commands of some tables, and waits up to syncCommandsFor until it has.
func (c *Catalog) sendUnsent(ctx context.Context, sink *sinkset.Sink, tables []string) error {
	name := sink.Name()
	receiver := "broker"
	if sink.Endpoint != nil {
		receiver = "endpoint"
	}

	request := fsm.UnsentItem(fsm.UnsentChange{Requested: tables, Endpoint: endpointName(sink)})
	if _, err := c.Do(ctx, "sinks sync", name, strings.Join(tables, ", "), request); err != nil {
		return err
	}

	waits := func(u commands.Unsent) bool { return u.Requested && slices.Contains(tables, u.Table) }
	for end := time.After(syncCommandsFor); slices.ContainsFunc(c.unsent(name), waits); {
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return ctx.Err()
		case <-end:
			return errcode.Errorf(errcode.Conflict, "the %s has not taken all commands within %s. The cluster keeps "+
				"trying; to cancel that, run: signalbox sinks dismiss %s", receiver, syncCommandsFor, name)
		}
	}

	isLeft := func(u commands.Unsent) bool { return slices.Contains(tables, u.Table) }
	if slices.ContainsFunc(c.unsent(name), isLeft) {
		return errcode.Errorf(errcode.Conflict, "some commands remain unsent, because a job is still running, or their "+
			"rows were refused or not found in results.db; status names the topics. Try again, or run: "+
			"signalbox sinks dismiss %s", name)
	}
	return nil
}

// checkPayloads refuses a table that sends the payloads of several devices to one topic or URL, unless it says whether
// they are events or commands. A table that did so before only gets a warning, so that it can still be edited.
func (c *Catalog) checkPayloads(p *engine.Plan) error {
	var mistakes []error
	for _, t := range plannedTables(p) {
		before := c.undeclaredOptions(p.Was, p.Was.Find(t.Name))
		for _, option := range c.undeclaredOptions(p.Next, p.Next.Find(t.Name)) {
			place := "topic"
			if option == ddl.EndpointLate {
				place = "URL"
			}
			text := fmt.Sprintf("the payloads of several devices can share a %s. If they are events that must all arrive, set "+
				"%s 'true'. If they are commands for one actuator, set %[2]s 'false', which drops a payload after a newer one. "+
				"Or give each device its own %[1]s, with a placeholder for each key column", place, option)

			if slices.Contains(before, option) {
				p.Warn(ddl.KindStreaming, t.Name, text)
			} else {
				mistakes = append(mistakes, errcode.Errorf(errcode.Invalid, "table %s: %s", t.Name, text))
			}
		}
	}
	if c.Level != nil && feature.At(c.Level()).Has(feature.ControlledThings) {
		mistakes = append(mistakes, checkSharedTopics(p))
	}
	return errors.Join(mistakes...)
}

// CheckOutputs refuses the new tables of a plan that apply would refuse for their points or topics. Plan accepts them,
// because it also loads the tables that a cluster has stored before.
func CheckOutputs(p *engine.Plan) error { return errors.Join(checkPoints(p), checkSharedTopics(p)) }

// checkSharedTopics refuses a new pair of tables that share a topic and wait differently, unless both say what they
// control. It also refuses one that controls the same thing, if its commands cannot be ordered. warnOfSharedTopics
// covers the pairs that existed before.
func checkSharedTopics(p *engine.Plan) error {
	var mistakes []error
	tables := commandTables(p.Next)
	for i, a := range tables {
		for _, b := range tables[:i] {
			oldA, oldB := p.Was.Find(a.Name), p.Was.Find(b.Name)
			if lacksControls(p.Next, a, b) && !lacksControls(p.Was, oldA, oldB) {
				mistakes = append(mistakes, errcode.Errorf(errcode.Invalid, "table %s: it can share a topic with %s, and their "+
					"rows do not wait equally long, as for a DELAY, a lead or a session: %s", a.Name, b.Name, declareControls))
			}
			if lacksOrder(p.Next, a, b) && !lacksOrder(p.Was, oldA, oldB) {
				mistakes = append(mistakes, errcode.Errorf(errcode.Invalid, "table %s: it controls the same thing as %s, but "+
					"their times cannot be compared, so an older command could undo a newer one. Let both read the same stream, "+
					"and give their time columns the same name. For a window, select its end, as in window.end AS time", a.Name, b.Name))
			}
		}
	}
	return errors.Join(mistakes...)
}

const declareControls = "give both the option controls. If they command the same thing, use the same value, such as " +
	"controls 'pump', which drops a command after a newer one. If not, use different values, which sends every command"

func commandTables(c *ddl.Catalog) []*ddl.Relation {
	return slices.DeleteFunc(slices.Clone(c.Relations), func(r *ddl.Relation) bool {
		return !r.Destinations.IsCommand() && !r.Destinations.IsEndpointCommand()
	})
}

// lacksControls reports whether two tables share a topic, read the same streams, wait differently, and do not both say
// what they control. a and b may be nil.
func lacksControls(c *ddl.Catalog, a, b *ddl.Relation) bool {
	if a == nil || b == nil || !shareCommandTopic(a.Destinations, b.Destinations) {
		return false
	}

	first := c.Dating(a)
	second := c.Dating(b)
	return first.Streams == second.Streams && first.Wait != second.Wait && (first.Controls == "" || second.Controls == "")
}

// lacksOrder reports whether two tables share a topic and control the same thing, although their times are not
// comparable. a and b may be nil.
func lacksOrder(c *ddl.Catalog, a, b *ddl.Relation) bool {
	if a == nil || b == nil || !shareCommandTopic(a.Destinations, b.Destinations) {
		return false
	}

	first := c.Dating(a)
	second := c.Dating(b)
	return first.Controls != "" && first.Controls == second.Controls && !areComparable(first, second)
}

// areComparable reports whether the times of two tables mean the same.
func areComparable(a, b ddl.Dating) bool { return a.Column != "" && a.WithoutWait() == b.WithoutWait() }

// undeclaredOptions returns the options that a table needs and lacks; see ddl.Origins. r may be nil.
func (c *Catalog) undeclaredOptions(in *ddl.Catalog, r *ddl.Relation) (options []string) {
	if r == nil || r.Destinations.Payload == "" {
		return nil
	}

	to := r.Destinations
	origins := in.Origins(r)
	if template, err := topic.Parse(to.MQTTTopic); to.IsCommand() && err == nil && origins.AreUndeclared(ddl.MQTTLate, template.Names) {
		options = append(options, ddl.MQTTLate)
	}

	sink := c.sinks().Find(to.Endpoint.Name)
	isKnown := sink != nil && sink.Endpoint != nil
	if to.IsEndpointCommand() && isKnown && origins.AreUndeclared(ddl.EndpointLate, sink.Endpoint.Columns()) {
		options = append(options, ddl.EndpointLate)
	}
	return options
}

// warnOfSharedTopics reports tables of commands that can write to one topic, but whose order is not known.
func warnOfSharedTopics(p *engine.Plan) {
	isPlanned := func(r *ddl.Relation) bool {
		return slices.ContainsFunc(p.Steps, func(s ddl.Step) bool { return s.Kind == r.Kind && s.Name == r.Name })
	}
	tables := commandTables(p.Next)

	for i, a := range tables {
		for _, b := range tables[:i] {
			if !shareCommandTopic(a.Destinations, b.Destinations) {
				continue
			}
			risk := riskOfSharing(p.Next, a, b)
			if risk == "" {
				continue
			}

			// The warning goes to a table that has a step in this plan.
			own := a
			other := b
			if !isPlanned(a) {
				own = b
				other = a
			}
			if isPlanned(own) {
				p.Warn(own.Kind, own.Name, fmt.Sprintf("it can share a topic with %s, and %s", other.Name, risk))
			}
		}
	}
}

// shareCommandTopic reports whether the commands of two tables can go to one topic or URL.
func shareCommandTopic(a, b ddl.Destinations) bool {
	return shareEndpoint(a, b) || (a.IsCommand() && b.IsCommand() && topic.CanCoincide(a.MQTTTopic, b.MQTTTopic))
}

func shareEndpoint(a, b ddl.Destinations) bool {
	return a.IsEndpointCommand() && b.IsEndpointCommand() && a.Endpoint.Name == b.Endpoint.Name
}

// riskOfSharing says what can go wrong if two tables share a topic, and how to prevent it. It returns "" if nothing
// can. If each table waits for a fixed time, the sink can order constant payloads, such as ON and OFF, and retained
// payloads even without the option controls.
func riskOfSharing(c *ddl.Catalog, a, b *ddl.Relation) string {
	const canFollow = "an older payload of one can follow a newer one of the other: "
	first := c.Dating(a)
	second := c.Dating(b)
	waitsAreFixed := first.WaitsFixedTime() && second.WaitsFixedTime()
	areRetained := a.Destinations.MQTTRetain && b.Destinations.MQTTRetain && !shareEndpoint(a.Destinations, b.Destinations)
	areUnrelated := first.Controls != "" && second.Controls != "" && first.Controls != second.Controls

	switch {
	case areUnrelated:
		return ""
	case !areComparable(first, second):
		return canFollow + "let both read the same stream and select the same time column, or use one table"
	case !lacksControls(c, a, b), waitsAreFixed && a.HasConstantPayload() && b.HasConstantPayload():
		return ""
	case waitsAreFixed && areRetained:
		return "a retained payload that has waited is dropped if the other table has sent a newer one meanwhile: " + declareControls
	}
	return canFollow + declareControls
}
