package ddl

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
	"signalbox/internal/quantity"
	"signalbox/internal/topic"
)

// option describes one key of OPTIONS (…): the feature that introduces it, and how its value is read into a T.
type option[T any] struct {
	key   string
	since feature.Feature
	read  func(o sql.Option, into *T) error
}

func (s *State) streamOptions() []option[Relation] {
	return []option[Relation]{
		{key: "time", read: readEventTime},
		{key: "agents", read: func(o sql.Option, r *Relation) (err error) {
			r.Senders, err = readSenders(o, r.Schema)
			return err
		}},
		{key: "key", since: feature.DeviceKeys, read: func(o sql.Option, r *Relation) (err error) {
			r.Entity, err = readKey(o, r.Schema)
			return err
		}},
		{key: "retention", since: feature.Retention, read: func(o sql.Option, r *Relation) (err error) {
			r.Options.Retention, err = readRetention(o)
			return err
		}},
		{key: ParkedWhen, since: feature.Parking, read: func(o sql.Option, r *Relation) (err error) {
			r.ParkedWhen, err = s.parkedWhen(o, r)
			return err
		}},
		{key: lateData, since: feature.Repairs, read: readLateData},
	}
}

// tableOptions lists the options of a streaming table. They are read before its query is analysed.
func tableOptions() []option[plan.Options] {
	known := []option[plan.Options]{
		{key: "mode", read: readMode},
		{key: "state_ttl", read: func(o sql.Option, t *plan.Options) (err error) {
			t.StateTTL, err = duration(o)
			return err
		}},
		{key: "allowed_lateness", read: func(o sql.Option, t *plan.Options) (err error) {
			t.AllowedLateness, err = duration(o)
			return err
		}},
		{key: "watermark_policy", read: readWatermarkPolicy},
		{key: ties, since: feature.LastTies, read: readTies},
		{key: "retention", since: feature.Retention, read: func(o sql.Option, t *plan.Options) (err error) {
			t.Retention, err = readRetention(o)
			return err
		}},
		{key: compressAfter, since: feature.StoredResults, read: func(o sql.Option, t *plan.Options) (err error) {
			t.CompressAfter, err = readCompressAfter(o)
			return err
		}},
	}

	// The remaining options need the analysed query, so readShapeOptions and readDestinations read them later.
	later := func(sql.Option, *plan.Options) error { return nil }
	for _, key := range []string{tableKind, timeColumn, endColumn} {
		known = append(known, option[plan.Options]{key: key, since: feature.TableKinds, read: later})
	}
	for _, o := range destinationOptions() {
		since := feature.Destinations
		if isEndpointOption(o.key) {
			since = o.since
		}
		known = append(known, option[plan.Options]{key: o.key, since: since, read: later})
	}
	return known
}

// readOptions reads options in the order in which they are written.
func readOptions[T any](known []option[T], features feature.Set, written []sql.Option, into *T) error {
	keys := lists.Map(known, func(o option[T]) string { return o.key })
	for _, o := range written {
		i := slices.Index(keys, o.Key)
		if i < 0 {
			// The error is the result of a log entry, so at each released level it must list the same options as in
			// that release.
			if !features.Has(feature.Destinations) {
				keys = slices.DeleteFunc(keys, func(key string) bool { return IsDestination(sql.Option{Key: key}) })
			}
			if !features.Has(feature.LastTies) {
				keys = slices.DeleteFunc(keys, func(key string) bool { return key == ties })
			}
			if !features.Has(feature.TableKinds) {
				keys = slices.DeleteFunc(keys, isShapeOption)
			}
			if !features.Has(feature.Endpoints) {
				keys = slices.DeleteFunc(keys, isEndpointOption)
			}
			return unknownOption(o, keys...)
		}

		if since := known[i].since; !features.Has(since) {
			return Errorf(o.Pos, "UNSUPPORTED_FEATURE", "%s", refusal(o.Key, since))
		}
		if err := known[i].read(o, into); err != nil {
			return err
		}
	}
	return nil
}

// refusal returns the message for an option that the feature level does not have yet. It is the result of a log entry,
// so the wording must not change for released levels.
func refusal(key string, since feature.Feature) string {
	switch key {
	case "key":
		return "OPTIONS (key …) is possible when all nodes run this release; signalbox status says which do not"
	case ParkedWhen:
		return ParkedWhen + " needs this release on all nodes; signalbox status lists their versions"
	}
	return fmt.Sprintf("OPTIONS (%s …) needs feature level %d: finish the upgrade of all nodes", key, since.Level())
}

func readEventTime(o sql.Option, r *Relation) error {
	s := r.Schema
	s.Time = Ordinal(s, o.Value)
	if s.Time < 0 || s.Fields[s.Time].Type.Kind != column.Timestamp {
		return Errorf(o.ValuePos, "INVALID_OPTION",
			"the event time must be a declared TIMESTAMP column, and %s is not", o.Value)
	}
	return nil
}

func readMode(o sql.Option, t *plan.Options) error {
	t.Mode = plan.Mode(strings.ToLower(o.Value))
	if t.Mode != plan.Append && t.Mode != plan.Update && t.Mode != plan.Complete {
		return Errorf(o.ValuePos, "INVALID_OPTION", "mode is append, update or complete, not %s", o.Value)
	}
	return nil
}

func readWatermarkPolicy(o sql.Option, t *plan.Options) error {
	t.WatermarkMax = strings.EqualFold(o.Value, "max")
	if !t.WatermarkMax && !strings.EqualFold(o.Value, "min") {
		return Errorf(o.ValuePos, "INVALID_OPTION", "watermark_policy is min or max, not %s", o.Value)
	}
	return nil
}

const ties = "ties"

func readTies(o sql.Option, t *plan.Options) error {
	t.LastTies = strings.EqualFold(o.Value, "last")
	if !t.LastTies && !strings.EqualFold(o.Value, "first") {
		return Errorf(o.ValuePos, "INVALID_OPTION", "ties is first or last, not %s", o.Value)
	}
	return nil
}

// checkAnalysedOptions refuses the valid options that do not fit the query, or the feature level.
func checkAnalysedOptions(written []sql.Option, features feature.Set, r *Relation) error {
	for _, o := range written {
		if o.Key == ties && !plan.Any(r.Query.Root, isTopN) {
			return Errorf(o.Pos, "INVALID_OPTION", "ties is for the top rows per key of a stream, such as "+
				"QUALIFY row_number() OVER (PARTITION BY key ORDER BY time DESC) = 1; remove the option")
		}

		if o.Key != mqttTopic || features.Has(feature.TopicLevels) {
			continue
		}
		if template, err := topic.Parse(o.Value); err == nil && template.SpansLevels() {
			return Errorf(o.ValuePos, "UNSUPPORTED_FEATURE", "{name...} in mqtt_topic needs feature level %d: "+
				"finish the upgrade of all nodes", feature.TopicLevels.Level())
		}
	}
	return nil
}

// duration reads the value of an option as a duration in µs. Months are not accepted, because they have no fixed
// length.
func duration(x sql.Option) (int64, error) {
	months, days, micros, err := expr.ParseInterval(x.Value)
	if err != nil || months != 0 {
		months = 0
		days = 0
		micros, err = quantity.Micros(x.Value)
	}

	const maxDays = 100_000
	outOfRange := days < 0 || micros < 0 || days > maxDays
	if err != nil || months != 0 || outOfRange {
		return 0, Errorf(x.ValuePos, "INVALID_OPTION",
			"%s must be a duration such as '15 minutes' or '24 hours', not %s", x.Key, x.Value)
	}
	return int64(days)*24*3600*1_000_000 + int64(micros), nil
}

func unknownOption(x sql.Option, known ...string) error {
	hint := "there are no options here"
	if len(known) > 0 {
		hint = "the options are " + strings.Join(known, ", ")
	}
	return Errorf(x.Pos, "INVALID_OPTION", "unknown option %s; %s", x.Key, hint)
}
