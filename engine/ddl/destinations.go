package ddl

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/sql"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
	"signalbox/internal/topic"
	"signalbox/internal/wording"
)

// Destinations are the options that send a streaming table to the user's own table or topic. They do not affect its
// rows or state. Column names are spelled as in the table's schema.
type Destinations struct {
	CassandraTable string // KEYSPACE.TABLE
	Unique         string // the column that identifies a row of a table without a key

	// The following options exist from feature.OwnedRows on.
	WriteFrom    int64         // µs; earlier periods are not written to CassandraTable or KafkaTopic; 0 if unset
	SkipNulls    bool          // a NULL leaves its cell in CassandraTable as it is
	CassandraTTL time.Duration // whole seconds; 0 uses the default of CassandraTable

	MQTTTopic  string // with {column} placeholders
	MQTTRetain bool
	MQTTLate   bool          // publish a payload even if its topic has a newer one
	MQTTMaxAge time.Duration // 0 if unlimited; from feature.CommandAge on

	KafkaTopic string
	KafkaKey   string // the column that is the record key; if empty, the row ID is

	Endpoint Endpoint // from feature.Endpoints on

	Payload string // the column that is sent as the message; if empty, the row is sent as JSON
}

// In returns the table or topic that is declared for the sink with that name. It returns "" if the sink uses its
// default.
func (d Destinations) In(sink string) string {
	switch sink {
	case "cassandra":
		return d.CassandraTable
	case "kafka":
		return d.KafkaTopic
	case "mqtt":
		return d.MQTTTopic
	}
	if sink != "" && sink == d.Endpoint.Name {
		return "the endpoint " + sink
	}
	return ""
}

// IsCommand reports a table whose payload never follows a newer one on its MQTT topic.
func (d Destinations) IsCommand() bool { return d.MQTTTopic != "" && d.Payload != "" && !d.MQTTLate }

// SendsEvents reports whether the table's topic or endpoint gets payloads that must all arrive, in whatever order.
func (d Destinations) SendsEvents() bool {
	return d.Payload != "" && ((d.MQTTTopic != "" && d.MQTTLate) || (d.Endpoint.Name != "" && d.Endpoint.Late))
}

// Withholds reports whether write_from applies to a sink.
func (d Destinations) Withholds(sink string) bool {
	return d.WriteFrom != 0 && (sink == "cassandra" || sink == "kafka") && d.In(sink) != ""
}

// Sinks names the sinks for which a destination is declared.
func (d Destinations) Sinks() []string {
	all := []string{"cassandra", "kafka", "mqtt", d.Endpoint.Name}
	return slices.DeleteFunc(all, func(sink string) bool { return d.In(sink) == "" })
}

const (
	cassandraTable = "cassandra_table"
	mqttTopic      = "mqtt_topic"
	kafkaTopic     = "kafka_topic"
)

// destinationOptions are read once the query is analysed, because they name its columns.
func destinationOptions() []option[Relation] {
	return append([]option[Relation]{
		{key: cassandraTable, read: readCassandraTable},
		{key: "unique", read: func(o sql.Option, r *Relation) (err error) {
			r.Destinations.Unique, err = resultColumn(o, o.Value, r.Schema)
			return err
		}},
		{key: mqttTopic, read: readMQTTTopic},
		{key: "mqtt_retain", read: func(o sql.Option, r *Relation) error {
			return readBool(o, &r.Destinations.MQTTRetain)
		}},
		{key: MQTTLate, read: func(o sql.Option, r *Relation) error {
			r.payloadOptions.mqtt = true
			return readBool(o, &r.Destinations.MQTTLate)
		}},
		{key: kafkaTopic, read: readKafkaTopic},
		{key: "kafka_key", read: func(o sql.Option, r *Relation) (err error) {
			if o.Value != "_id" || Ordinal(r.Schema, o.Value) >= 0 {
				r.Destinations.KafkaKey, err = resultColumn(o, o.Value, r.Schema)
			}
			return err
		}},
		{key: "payload", read: func(o sql.Option, r *Relation) (err error) {
			r.Destinations.Payload, err = resultColumn(o, o.Value, r.Schema)
			return err
		}},
		{key: Controls, since: feature.ControlledThings, read: readControls},
		{key: writeFrom, since: feature.OwnedRows, read: readWriteFrom},
		{key: "cassandra_nulls", since: feature.OwnedRows, read: readCassandraNulls},
		{key: "cassandra_ttl", since: feature.OwnedRows, read: readCassandraTTL},
		{key: mqttMaxAge, since: feature.CommandAge, read: func(o sql.Option, r *Relation) error {
			return readMaxAge(o, &r.Destinations.MQTTMaxAge)
		}},
	}, endpointOptions()...)
}

// prerequisites maps an option to the options that it depends on. At least one of those must be set.
var prerequisites = map[string][]string{
	"unique":          {cassandraTable, kafkaTopic},
	"mqtt_retain":     {mqttTopic},
	MQTTLate:          {mqttTopic},
	mqttMaxAge:        {mqttTopic},
	"kafka_key":       {kafkaTopic},
	"payload":         {mqttTopic, kafkaTopic},
	Controls:          {"payload"},
	writeFrom:         {cassandraTable, kafkaTopic},
	"cassandra_nulls": {cassandraTable},
	"cassandra_ttl":   {cassandraTable},
	endpointFormat:    {endpoint},
	endpointTags:      {endpoint},
	EndpointLate:      {endpoint},
	endpointMaxAge:    {endpoint},
}

// IsDestination reports whether an option belongs to Destinations.
func IsDestination(o sql.Option) bool {
	return slices.ContainsFunc(destinationOptions(), func(known option[Relation]) bool { return known.key == o.Key })
}

// readDestinations reads r.Destinations from the options of an analysed table, and checks their prerequisites.
func readDestinations(all []sql.Option, features feature.Set, r *Relation) error {
	written := slices.DeleteFunc(slices.Clone(all), func(o sql.Option) bool { return !IsDestination(o) })
	for _, o := range written {
		needs := prerequisites[o.Key]
		// At lower levels the error must keep its released wording, which does not mention endpoint.
		if o.Key == "payload" && features.Has(feature.Endpoints) {
			needs = append(slices.Clip(needs), endpoint)
		}
		if needs != nil && !slices.ContainsFunc(written, func(x sql.Option) bool { return containsFold(needs, x.Key) }) {
			return Errorf(o.Pos, "INVALID_OPTION", "%s needs the option %s", o.Key, strings.Join(needs, " or "))
		}
	}
	return readOptions(destinationOptions(), features, written, r)
}

var (
	cassandraTableSyntax = regexp.MustCompile(`^\w+\.\w+$`)
	kafkaTopicSyntax     = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\w.-]{1,249}$`) })
)

func readCassandraTable(o sql.Option, r *Relation) error {
	r.Destinations.CassandraTable = strings.ReplaceAll(o.Value, `"`, "")
	if !cassandraTableSyntax.MatchString(r.Destinations.CassandraTable) {
		return Errorf(o.ValuePos, "INVALID_OPTION",
			"cassandra_table is KEYSPACE.TABLE, such as 'traffic.totals', not '%s'", o.Value)
	}
	return nil
}

func readCassandraNulls(o sql.Option, r *Relation) error {
	r.Destinations.SkipNulls = strings.EqualFold(o.Value, "skip")
	if !r.Destinations.SkipNulls && !strings.EqualFold(o.Value, "write") {
		return Errorf(o.ValuePos, "INVALID_OPTION", "cassandra_nulls is 'write' or 'skip', not '%s'", o.Value)
	}
	return nil
}

// maxCassandraTTL is Cassandra's limit.
const maxCassandraTTL = 20 * 365 * 24 * time.Hour

func readCassandraTTL(o sql.Option, r *Relation) error {
	ttl, ok := longDuration(o, time.Second)
	if !ok || ttl > maxCassandraTTL || ttl%time.Second != 0 {
		return Errorf(o.ValuePos, "INVALID_OPTION", "cassandra_ttl is a duration in whole seconds from '1 second' to "+
			"'7300 days', such as '30 days', not '%s'; without it, the table's default_time_to_live applies", o.Value)
	}
	r.Destinations.CassandraTTL = ttl
	return nil
}

func readKafkaTopic(o sql.Option, r *Relation) error {
	if !kafkaTopicSyntax().MatchString(o.Value) || o.Value == "." || o.Value == ".." {
		return Errorf(o.ValuePos, "INVALID_OPTION", "kafka_topic is a name of up to 249 letters, digits and . _ -, "+
			"not '%s'; it has no placeholders, so put the device in kafka_key", o.Value)
	}
	r.Destinations.KafkaTopic = o.Value
	return nil
}

func readMQTTTopic(o sql.Option, r *Relation) error {
	template, err := topic.Parse(o.Value)
	if err != nil {
		return Errorf(o.ValuePos, "INVALID_OPTION", "mqtt_topic: %v", err)
	}

	for _, name := range template.Names {
		if _, err := resultColumn(o, name, r.Schema); err != nil {
			return err
		}
	}

	r.Destinations.MQTTTopic = o.Value
	return nil
}

// resultColumn resolves a column name in the option o, and returns it as the schema spells it.
func resultColumn(o sql.Option, name string, s *column.Schema) (string, error) {
	if i := Ordinal(s, name); i >= 0 {
		return s.Fields[i].Name, nil
	}
	names := lists.Map(s.Fields, func(f column.Field) string { return f.Name })
	return "", Errorf(o.ValuePos, "INVALID_OPTION", "%s: the query has no column `%s`; its columns are %s",
		o.Key, name, wording.Few(names, 20))
}

func readBool(o sql.Option, into *bool) error {
	*into = strings.EqualFold(o.Value, "true")
	if !*into && !strings.EqualFold(o.Value, "false") {
		return Errorf(o.ValuePos, "INVALID_OPTION", "%s is 'true' or 'false', not '%s'", o.Key, o.Value)
	}
	return nil
}

// checkDestinations refuses the destination options that do not fit the key or the time column of a table.
func (c *Catalog) checkDestinations(r *Relation, written []sql.Option) error {
	if err := cmp.Or(c.checkWriteFrom(r, written), c.checkMaxAge(r, written)); err != nil {
		return err
	}

	key := c.RowKey(r)
	if len(key.Parts) == 0 {
		return nil
	}
	for _, o := range written {
		if o.Key == "unique" {
			return Errorf(o.Pos, "INVALID_OPTION",
				"unique is for tables without a key, and %s has the key (%s); remove the option", r.Name, key)
		}

		if o.Key != mqttTopic || !r.Destinations.MQTTRetain {
			continue
		}
		template, _ := topic.Parse(o.Value) // readMQTTTopic has checked it
		for _, name := range template.Names {
			if !containsFold(key.Fixed, name) {
				return Errorf(o.ValuePos, "INVALID_OPTION", "with mqtt_retain, placeholders must be key columns (%s): "+
					"a change of `%s` would leave a stale message on the former topic", key, name)
			}
		}
	}
	return nil
}
