package decode

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"signalbox/edge/decode/protobuf"
	"signalbox/edge/decode/sparkplug"
	"signalbox/edge/decode/transcode"
	"signalbox/engine/column"
)

// Mapping says how messages of a topic become readings of a stream. docs/mapping.md lists all keys.
type Mapping struct {
	Topic      string   `yaml:"topic" help:"topic pattern; {name} and + match one level, a final # any number. $share/GROUP/… is a shared subscription"`
	Format     string   `yaml:"format" default:"line_protocol" help:"line_protocol, json, csv ($[0], $[1], …, or $.name with a header line), pairs (a=1&b=2), text (the payload is $), bytes ($ is the payload in hexadecimal); cbor, msgpack, xml, senml, nmea, protobuf (with schema) and sparkplug use the same paths as json"`
	Schema     string   `yaml:"schema" file:"true" help:"protobuf: the .proto file that describes the messages, or a descriptor set that protoc made of it"`
	SchemaText string   `yaml:"schema_text" json:",omitempty" help:"protobuf: the text of a .proto file, instead of schema"`
	Message    string   `yaml:"message" help:"protobuf: message type; empty = the only one that no other message uses"`
	Nodes      []string `yaml:"nodes" json:",omitempty" help:"sparkplug: edge nodes (GROUP/NODE) that get a rebirth request at startup, even if the agent has never heard from them"`
	Separator  string   `yaml:"separator" help:"csv, pairs: delimiter; empty = , for csv and & for pairs"`
	Values     int      `yaml:"values" help:"csv: required number of values per line (with a header: as many as it has); bytes: required payload length. Other messages are rejected; 0 = any"`
	Encoding   string   `yaml:"encoding" help:"compression: gzip, zlib or deflate; empty = none, but gzip and zlib are detected"`
	Bytes      string   `yaml:"bytes" json:",omitempty" help:"protobuf, cbor, msgpack, sparkplug: hex writes every bytes field in hexadecimal. Empty = only fields read with hex() and values that are not text"`
	MaxBytes   int      `yaml:"max_bytes" default:"65536" help:"larger payloads are rejected as oversized; applies before and after decompression"`
	Retained   string   `yaml:"retained" help:"retained MQTT messages: skip or keep; empty = keep those that have a timestamp"`
	Unit       string   `yaml:"unit" help:"line_protocol: unit of the timestamps, s, ms, us or ns. Not needed, see time.unit"`
	Stream     string   `yaml:"stream" help:"name of the stream, unless it is line_protocol"`
	Rows       string   `yaml:"rows" help:"json: path of the rows: array elements ($.values), object fields ($.devices.*) or a filter ($[?@.Temperature]). Columns address a row as @. Empty = one row per message, or per element of a top-level array"`
	Where      string   `yaml:"where" help:"row filter: @.type=='location', or @.lat for rows with that field; ! negates. Other rows are counted, not rejected"`
	Fallback   bool     `yaml:"fallback" json:",omitempty" help:"use this mapping only for messages that the other mappings of its topic reject"`
	Time       Time     `yaml:"time" help:"the event time; line_protocol has it at the end of a line"`
	Columns    []Column `yaml:"columns" help:"columns; for line_protocol, extra tags from topic levels, the record key, headers and constants"`
}

// Time says where the event time of a message is.
type Time struct {
	From   string `yaml:"from" help:"path, levels of the topic, or received for the time of receipt; empty = $.time of json, received for the others"`
	Plus   string `yaml:"plus" help:"path of a second part of the timestamp: the time of day for a date, or an offset in the unit of from (a leading - subtracts it). Separate several paths by spaces: $.month $.day, with format yyyy M d"`
	Every  string `yaml:"every" help:"path of the sampling interval between the rows of a list, in seconds or in unit. from is the time of the first row, or of the last with a leading -: -$.interval"`
	Will   string `yaml:"will" help:"filter for last-will messages, as in where: @.state=='offline'. They get the time of receipt"`
	Format string `yaml:"format" help:"timestamp pattern as in to_timestamp: dd/MM/yyyy HH:mm:ss; days = spreadsheet days since 1899-12-30; since2000 = seconds since 2000"`
	Unit   string `yaml:"unit" help:"expected unit: rfc3339, s, ms, us or ns. Optional: the unit is detected, and mismatches are counted"`
	Zone   string `yaml:"zone" help:"time zone of timestamps without one, for example Europe/Helsinki or UTC"`
	Clock  string `yaml:"clock" default:"right" help:"right corrects timestamps of devices with a wrong clock; keep leaves them unchanged, for recorded or deliberately delayed data"`
	Else   string `yaml:"else" default:"received" help:"for a missing or invalid timestamp, or an unset clock: received or reject"`

	Repeated string `yaml:"repeated" json:",omitempty" help:"repeated timestamps: keep (default) or received"`
}

// Column says where the value of a column is.
type Column struct {
	Name      string             `yaml:"name"`
	Type      string             `yaml:"type" default:"STRING" help:"STRING, BIGINT, DOUBLE, BOOLEAN or TIMESTAMP"`
	From      string             `yaml:"from" help:"path ($.a.b, @.in, sum($.a[*].in), key(@), part($.a, 'T={} *'), hex($.data, 2, int16)), topic levels ({operator}/{vehicle}; {#} is what # matched), record key ({key}) or header ({header.NAME})"`
	Value     string             `yaml:"value" help:"constant, instead of from"`
	Unit      string             `yaml:"unit" help:"unit suffix to remove: °C for 21.5 °C. A value with another unit is invalid"`
	Units     map[string]float64 `yaml:"units" help:"DOUBLE: other accepted units with their factors: {kW: 1000} for unit W"`
	UnitFrom  string             `yaml:"unit_from" json:",omitempty" help:"DOUBLE: path of a field with the unit, which must be unit or one of units"`
	Decimal   string             `yaml:"decimal" help:"decimal separator: , for 1.250,5; . for 1,250.5; ,. for whichever comes last. Empty = 21.5, without thousands separators"`
	NoValue   []string           `yaml:"no_value" help:"sentinel values, as the device sends them: [-40, 65535, n/a]. They become NULL and are counted"`
	Bits      string             `yaml:"bits" json:",omitempty" help:"bits to extract from an integer, 0 being the lowest: 3 or 0-13"`
	Signed    int                `yaml:"signed" help:"DOUBLE: read an unsigned register as two's complement of 8, 16 or 32 bits: with 16, 65341 is -195"`
	Divide    float64            `yaml:"divide" help:"DOUBLE: divisor: 10 for tenths, 1000 for millivolts; -1 flips the sign"`
	Exponent  string             `yaml:"exponent" help:"DOUBLE: path of a power-of-ten scale factor, as in SunSpec: 2305 with -1 is 230.5"`
	Plus      float64            `yaml:"plus" help:"DOUBLE: offset added after divide: -273.15 converts kelvins to °C"`
	Names     map[string]string  `yaml:"names" help:"replacements for values: {F07: ice cream}. Other values are unchanged"`
	MinValues int                `yaml:"min_values" json:",omitempty" help:"minimum length of the list that from indexes, as in $.a[1]. In a shorter list the value is invalid"`
	Else      string             `yaml:"else" help:"default when the field is absent but its parent object is present. With format text, the value of an empty message"`
	When      map[string]string  `yaml:"when" help:"fill the column only if other columns have these values: {tag: OilTemp}; otherwise it is NULL"`
	Required  bool               `yaml:"required" help:"reject readings without a valid value. By default an invalid value becomes NULL and is counted"`
	Empty     string             `yaml:"empty" json:",omitempty" help:"for an empty topic level: keep or reject the reading. By default it is kept, and reported if the column is required"`
}

// LastMark is the value of Column.Decimal which makes the last comma or point of a number its decimal separator. It
// suits numbers that always have decimals.
const LastMark = ",."

// Bounds of max_bytes.
const (
	defaultMaxBytes = 64 << 10
	maxMaxBytes     = 1 << 20
)

// separators has the default separator of each format that needs one.
var separators = map[string]string{"csv": ",", "pairs": "&"}

// kinds resolves Column.Type, in upper case.
var kinds = map[string]column.Kind{"": column.String, "STRING": column.String, "BIGINT": column.BigInt, "DOUBLE": column.Double,
	"BOOLEAN": column.Boolean, "TIMESTAMP": column.TimestampNS}

// mapping is a Mapping that has been validated and parsed.
type mapping struct {
	Mapping

	// The parsed forms of the settings.
	topic     *pattern
	rows      *path
	where     *step // nil accepts all rows
	will      *step // selects last-will messages; nil selects none
	timePath  *path // nil means that the receive time is the event time
	every     *path
	plus      []*path
	layout    string // Time.Format as a layout of package time, or a format name such as InDays
	hasHeader bool   // a path reads a field by key, so the first line of CSV is a header
	zone      *time.Location

	// The output. Column i+1 of schema is filled by columns[i], because column 0 is the event time.
	columns []columnSource
	schema  *column.Schema // nil for line protocol

	// packed is the configured format if payloads are converted before paths read them, and otherwise "". For cbor,
	// msgpack, xml, senml, nmea, protobuf and sparkplug, Format is replaced by json. For bytes, it is replaced by text.
	packed  string
	message *protobuf.Message
	hex     transcode.HexFields

	// empty is the text that stands in for an empty payload (see Column.Else), or nil.
	empty []byte

	// sharesTurn is set if another mapping gets the same messages in the same turn. See fallback.go.
	// A turn is a group of mappings of one topic that all get a message. Later turns are tried only if it is rejected.
	sharesTurn bool

	// turns is set only on the first mapping of a topic. Each turn lists indexes into Decoder.maps: first the mappings
	// without Fallback, then those with it, one turn for each format.
	turns [][]int

	// used is set once a message has matched the topic.
	used atomic.Bool

	// hasRead is set on the first mapping of a topic once a message of that topic has produced a reading.
	hasRead bool

	// arrayIsRow is set if a top-level array is one row instead of a list of messages, as when a path indexes it.
	arrayIsRow bool

	levelChecks []levelCheck

	// These implement Column.When. See when.go.
	order        []int // indexes into columns, in reading order: columns with When come last
	withoutWhen  int   // the number of columns without When
	nameColumns  []int // indexes of the columns that some When refers to
	requiresWhen bool  // a reading is rejected unless some column's When matches it
}

// columnSource is a Column that has been validated and parsed. It says where the value is and how to convert it.
type columnSource struct {
	name string
	kind column.Kind

	// The value comes from path or, if that is nil, from text: topic levels, record fields and constants.
	path *path
	text template
	part *Cutter // extracts the value from text; nil takes all of it

	// How the value is parsed.
	unit           string
	units          map[string]float64
	decimal        string
	noValue        []string
	noValueNumbers []float64 // the entries of noValue that are numbers

	// How the number is converted.
	bits     bits
	signed   float64 // 2 to the power of Column.Signed, or 0 if that is not set
	divide   float64
	plus     float64
	exponent *path // nil if not set
	unitFrom *path // nil if not set

	// lastRequired is the path of the last list element that Column.MinValues requires, or nil.
	lastRequired *path

	names    map[string]string
	required bool
	when     []wanted

	// absent is the default value (Column.Else). It applies if the field is missing from the object that parent finds.
	absent string
	parent *path // nil if there is no such default
}

// deviceOf returns the column of b that tells the devices of one topic apart, or nil if there is none.
//
// A STRING column that reads the record key is preferred. Otherwise only the first STRING column without When is a
// candidate. It does not qualify if it comes from the topic or a constant, or from a row (@), because one device may
// send several rows in a message.
func (m *mapping) deviceOf(b *column.Batch) *column.Column {
	for i := range m.columns {
		if s := &m.columns[i]; s.kind == column.String && s.text.reads(recordKey) {
			return b.Cols[i+1]
		}
	}

	for i := range m.columns {
		if s := &m.columns[i]; s.kind == column.String && s.when == nil {
			fromTopicOrConstant := s.path == nil && !s.text.reads(recordHeader)
			fromRow := s.path != nil && s.path.row
			if fromTopicOrConstant || fromRow {
				return nil
			}
			return b.Cols[i+1]
		}
	}
	return nil
}

// oneOf returns an error that lists the choices, unless the value of a setting is allowed.
func oneOf(key, value string, allowed ...string) error {
	if slices.Contains(allowed, value) {
		return nil
	}

	allowed = slices.DeleteFunc(allowed, func(s string) bool { return s == "" })
	last := len(allowed) - 1
	choices := allowed[last]
	if last > 0 {
		choices = strings.Join(allowed[:last], ", ") + " or " + choices
	}
	return fmt.Errorf("%s is %q: it must be %s", key, value, choices)
}

// prepare validates a Mapping and parses its settings. It does not modify m.
func prepare(m *Mapping) (*mapping, error) {
	p, err := parsePattern(m.Topic)
	if err != nil {
		return nil, err
	}

	out := &mapping{Mapping: *m, topic: p}
	out.Time.Unit = cmp.Or(m.Time.Unit, m.Unit)
	if out.MaxBytes == 0 {
		out.MaxBytes = defaultMaxBytes
		if m.Format == "sparkplug" { // a birth names all metrics
			out.MaxBytes = maxMaxBytes
		}
	}
	if out.MaxBytes < 1 || out.MaxBytes > maxMaxBytes {
		err = fmt.Errorf("max_bytes is %d, it must be 1 to %d", m.MaxBytes, maxMaxBytes)
	}

	// resolveFormat may replace the format, so from here on m is the copy in out rather than the caller's Mapping.
	err = errors.Join(err, out.resolveFormat())
	m = &out.Mapping
	err = errors.Join(err,
		oneOf("format", m.Format, "line_protocol", "json", "csv", "pairs", "text", "bytes", "cbor", "msgpack", "xml",
			"senml", "nmea", "protobuf", "sparkplug", ""),
		oneOf("encoding", m.Encoding, "gzip", "zlib", "deflate", ""),
		oneOf("retained", m.Retained, "skip", "keep", ""),
		oneOf("bytes", m.Bytes, "hex", ""))
	if m.Bytes == "hex" {
		out.alwaysHex(transcode.AllFields)
	}

	// m points into out, so the checks below see the default separator too.
	out.Separator = cmp.Or(m.Separator, separators[m.Format])
	switch {
	case err != nil:
	case !validSeparator(m.Separator, m.Format):
		err = fmt.Errorf("separator is %q: it must be one character, and requires format csv or pairs", m.Separator)
	case m.Values < 0 || (m.Values > 0 && m.Format != "csv" && out.packed != "bytes"):
		err = fmt.Errorf("values is %d: it must be the number of values in a line of format csv, or of bytes in a "+
			"message of format bytes", m.Values)
	case m.Format != "" && m.Format != "line_protocol":
		err = out.prepareColumns()
	case m.Stream != "" || m.Rows != "" || m.Where != "" || m.Time.From != "":
		err = errors.New("stream, rows, where and time.from do not apply to line protocol, the default format: " +
			"remove them, or set format to json, csv, pairs or text")
	default:
		out.Time.From = "received"
		err = errors.Join(out.prepareTime(), out.prepareTags())
	}
	if err != nil {
		return nil, fmt.Errorf("topic %s: %w", m.Topic, err)
	}
	return out, nil
}

// validSeparator reports whether a format can use a separator. An empty separator is valid for every format.
func validSeparator(separator, format string) bool {
	if separator != "" && format != "csv" && format != "pairs" {
		return false
	}
	if len([]rune(separator)) > 1 || strings.ContainsAny(separator, "\"\r") {
		return false
	}
	return format != "csv" || separator != "\n"
}

// resolveFormat validates the settings that are specific to a format, and loads a protobuf schema. If payloads of the
// format need a conversion, it moves the name of the format to m.packed, and sets m.Format to the format after the
// conversion.
func (m *mapping) resolveFormat() error {
	invalidNode := func(name string) bool { return !sparkplug.IsNode(name) }
	switch {
	case m.Format != "protobuf" && m.Schema+m.SchemaText+m.Message != "":
		return errors.New("schema and message require format protobuf")
	case (len(m.Nodes) > 0 && m.Format != "sparkplug") || slices.ContainsFunc(m.Nodes, invalidNode):
		return errors.New("nodes requires format sparkplug, and entries of the form GROUP/NODE: [bakery/hall1]")
	case m.Schema != "" && m.SchemaText != "":
		return errors.New("give either schema or schema_text")
	case m.Format == "protobuf" && m.Schema+m.SchemaText == "":
		return errors.New("format protobuf needs schema: the .proto file that describes the messages")
	case m.Format == "protobuf":
		s, err := m.protoSchema()
		if err == nil {
			m.message, err = s.Find(m.Message)
		}
		if err != nil {
			return fmt.Errorf("schema: %w", err)
		}
	case m.Format == "bytes":
		m.packed = m.Format
		m.Format = "text"
		return nil
	case m.Format != "sparkplug" && transcode.Formats[m.Format] == nil:
		return nil
	}

	m.packed = m.Format
	m.Format = "json"
	return nil
}

func (m *mapping) protoSchema() (*protobuf.Schema, error) {
	if m.Schema != "" {
		return protobuf.Open(m.Schema)
	}
	return protobuf.ParseWith(m.SchemaText, map[string]string{}) // with a map, imports are not read from disk
}

// prepareColumns parses the rows, filters, time and columns of any format but line protocol, and builds the schema.
func (m *mapping) prepareColumns() error {
	if m.Stream == "" || strings.HasPrefix(m.Stream, "$") || len(m.Stream) > 256 {
		return fmt.Errorf("stream is %q: it needs a name of 1 to 256 bytes that does not start with $", m.Stream)
	}

	if m.Rows != "" {
		p, err := parsePath(m.Rows)
		switch {
		case err != nil && !errors.Is(err, errMany):
			return fmt.Errorf("rows: %w", err)
		case !p.isPlain() || p.row || m.Format != "json":
			return fmt.Errorf("rows: %q must be a path from $ in a message of format json", m.Rows)
		}
		if n := len(p.steps); n > 0 && p.steps[n-1].kind == stepAll {
			p.steps = p.steps[:n-1] // the elements of an array are rows anyway
		}
		m.rows = p
	}

	var err error
	if m.where, err = parseFilter("where", m.Where); err != nil {
		return err
	}
	if m.will, err = parseFilter("time: will", m.Time.Will); err != nil {
		return err
	}
	if err := m.prepareTime(); err != nil {
		return fmt.Errorf("time: %w", err)
	}

	m.schema = &column.Schema{Name: m.Stream, Fields: []column.Field{{Name: "time", Type: column.Of(column.TimestampNS)}}}
	for i := range m.Columns {
		s, err := m.prepareColumn(&m.Columns[i])
		if err != nil {
			return fmt.Errorf("column %s: %w", m.Columns[i].Name, err)
		}
		m.columns = append(m.columns, s)
		m.schema.Fields = append(m.schema.Fields, column.Field{Name: s.name, Type: column.Of(s.kind)})
	}

	if len(m.columns) == 0 || len(m.columns) > 255 {
		return fmt.Errorf("%d columns: a mapping needs 1 to 255", len(m.columns))
	}
	return m.prepareWhen()
}

// prepareTags parses the columns of a line protocol mapping. They are added to each line as tags.
func (m *mapping) prepareTags() error {
	// prepareColumn looks for duplicate names in the schema, so it needs one. Afterwards, nil marks line protocol
	// again.
	m.schema = &column.Schema{}
	defer func() { m.schema = nil }()

	for i := range m.Columns {
		s, err := m.prepareColumn(&m.Columns[i])
		if err == nil && !s.canBeTag(&m.Columns[i]) {
			err = errors.New("with line protocol, columns can only add STRING values from topic levels ({name}) or " +
				"constants, without when, part or no_value")
		}
		if err != nil {
			return fmt.Errorf("column %s: %w", m.Columns[i].Name, err)
		}
		m.columns = append(m.columns, s)
	}
	return nil
}

// canBeTag reports whether s, which was prepared from c, uses only the settings that line protocol supports.
func (s *columnSource) canBeTag(c *Column) bool {
	fromTemplate := s.path == nil && s.part == nil
	return fromTemplate && s.kind == column.String && len(c.When) == 0 && len(s.noValue) == 0
}

// prepareTime validates and parses m.Time, and fills in the default of Time.From.
func (m *mapping) prepareTime() error {
	t := &m.Time
	err := errors.Join(oneOf("unit", t.Unit, "rfc3339", "s", "ms", "us", "ns", ""),
		oneOf("else", t.Else, "received", "reject", ""),
		oneOf("clock", t.Clock, "right", "keep", ""))
	err = errors.Join(err, oneOf("repeated", t.Repeated, "keep", "received", ""))

	if t.Zone != "" && err == nil {
		if m.zone, err = Zone(t.Zone); err != nil {
			err = fmt.Errorf("zone: %w: write it as Europe/Helsinki or UTC", err)
		}
	}

	switch t.Format {
	case InDays, InTicks, Since2000, AsLocal:
		m.layout = t.Format
	default:
		if t.Format != "" && err == nil {
			m.layout, err = layoutOf(t.Format)
		}
	}

	if t.From == "" && m.Format != "json" {
		t.From = "received"
	}
	if t.From == "received" && (t.Plus != "" || t.Format != "") {
		err = errors.Join(err, errors.New("plus and format need from, the path of the time"))
	}
	if t.Every != "" && err == nil {
		m.every, err = m.path(strings.TrimPrefix(t.Every, "-"))
	}
	if err != nil || t.From == "received" {
		return err
	}

	if t.Plus != "" {
		// A key may contain spaces, so only a space before $ or @ separates two paths.
		onePerLine := strings.NewReplacer(" $", "\n$", " @", "\n@").Replace(strings.TrimPrefix(t.Plus, "-"))
		for text := range strings.SplitSeq(onePerLine, "\n") {
			p, err := m.path(text)
			if err != nil {
				return err
			}
			m.plus = append(m.plus, p)
		}
	}

	if t.From == "" {
		t.From = "$.time"
	}
	if OfLevels(t.From) && m.topic != nil {
		m.timePath = &path{text: t.From}
		m.timePath.levels, err = m.topic.template(t.From)
		return err
	}
	m.timePath, err = m.path(t.From)
	return err
}

// OfLevels reports whether a from setting is a template with placeholders such as {device}, rather than a path.
func OfLevels(from string) bool {
	return strings.Contains(from, "{") && !strings.ContainsAny(from, "$@")
}

// path parses a path that selects one value, and checks it against the mapping. It also records what the path implies
// for the payload: in m.hex, m.arrayIsRow and m.hasHeader.
func (m *mapping) path(text string) (*path, error) {
	first, err := parsePath(text)
	if err != nil {
		return nil, err
	}
	m.declareBinary(first)

	// The checks apply to every argument of registers() and of first() too.
	all := slices.Clone(first.pieces)
	for p := first; p != nil; p = p.or {
		all = append(all, p)
	}

	for _, p := range all {
		switch {
		case p.row && m.rows == nil:
			return nil, fmt.Errorf("%s reads a row, but rows is not set", text)
		case m.Format == "text" && len(p.steps) > 0:
			return nil, fmt.Errorf("%s: a payload of format %s is one value, called $", text, cmp.Or(m.packed, m.Format))
		case !p.row && len(p.steps) > 0:
			kind := p.steps[0].kind
			m.arrayIsRow = m.arrayIsRow || kind == stepIndex || kind == stepAll || kind == stepWhere
			m.hasHeader = m.hasHeader || kind == stepKey
		}
	}
	return first, nil
}

// prepareColumn validates a Column and parses its settings.
func (m *mapping) prepareColumn(c *Column) (s columnSource, err error) {
	kind, ok := kinds[strings.ToUpper(c.Type)]
	s = columnSource{name: c.Name, kind: kind, required: c.Required, unit: c.Unit, units: c.Units, decimal: c.Decimal,
		divide: c.Divide, plus: c.Plus, names: c.Names, noValue: c.NoValue}
	for _, text := range c.NoValue {
		if f, err := decimal(text); err == nil {
			s.noValueNumbers = append(s.noValueNumbers, f)
		}
	}
	if s.bits, err = parseBits(c.Bits, kind); err != nil {
		return s, err
	}
	if c.Signed != 0 {
		s.signed = math.Exp2(float64(c.Signed))
	}

	// Validate the settings. The last four cases parse value or from.
	fromPath := c.From != "" && !OfLevels(c.From) && !partOfLevels.MatchString(c.From)
	switch {
	case c.Signed != 0 && (kind != column.Double || !slices.Contains([]int{8, 16, 32}, c.Signed)):
		return s, fmt.Errorf("signed is %d: it must be 8, 16 or 32, for a DOUBLE column", c.Signed)
	case oneOf("decimal", c.Decimal, ",", ".", LastMark, "") != nil:
		return s, fmt.Errorf("decimal is %q: it must be \",\" or \".\", or \",.\" for both", c.Decimal)
	case c.Divide != 0 && kind != column.Double:
		return s, fmt.Errorf("divide is %g: it requires a DOUBLE column", c.Divide)
	case (c.Plus != 0 && kind != column.Double) || math.IsNaN(c.Plus) || math.IsInf(c.Plus, 0):
		return s, fmt.Errorf("plus is %g: it must be a finite number, for a DOUBLE column", c.Plus)
	case len(c.Units) > 0 && (kind != column.Double || c.Unit == ""):
		return s, errors.New("units requires a DOUBLE column with a unit: {type: DOUBLE, unit: W, units: {kW: 1000}}")
	case c.UnitFrom != "" && (kind != column.Double || c.Unit == "" || !fromPath):
		return s, errors.New(`unit_from requires a DOUBLE column with a path and a unit: ` +
			`{from: "$.power", type: DOUBLE, unit: W, unit_from: "$.unit"}`)
	case !areFactors(c.Units, c.Unit):
		return s, fmt.Errorf("each entry of units needs a unit other than %s and a factor above 0: {kW: 1000}", c.Unit)
	case c.Exponent != "" && kind != column.Double:
		return s, errors.New("exponent requires a DOUBLE column")
	case len(c.NoValue) > 0 && m.packed == "sparkplug":
		return s, errors.New("no_value is not supported for Sparkplug B, where NULL means unchanged: use nullif in SQL")
	case len(c.Names) > 0 && kind != column.String:
		return s, errors.New("names requires a STRING column")
	case !ok:
		return s, fmt.Errorf("type %q is not STRING, BIGINT, DOUBLE, BOOLEAN or TIMESTAMP", c.Type)
	case c.Name == "" || len(c.Name) > 256:
		return s, errors.New("name must be 1 to 256 bytes")
	case m.schema.Ordinal(c.Name) >= 0:
		return s, errors.New("name is already used by another column")
	case (c.From == "") == (c.Value == ""):
		return s, errors.New("give either from or value")
	case c.Value != "":
		s.text = template{{c.Value, literalText}}
	case partOfLevels.MatchString(c.From):
		call := partCall.FindStringSubmatch(c.From)
		if s.text, err = m.topic.template(strings.TrimSpace(call[1])); err == nil {
			s.part, err = NewCutter(call[2])
		}
	case OfLevels(c.From):
		s.text, err = m.topic.template(c.From)
	default:
		s.path, err = m.path(c.From)
		m.arrayIsRow = m.arrayIsRow || (c.Required && c.From == "$") // the message must be the value, not a list of them
	}

	if err == nil {
		err = m.addLevelCheck(c, s.text)
	}
	if err == nil && c.Exponent != "" {
		s.exponent, err = m.path(c.Exponent)
	}
	if err == nil && c.UnitFrom != "" {
		s.unitFrom, err = m.path(c.UnitFrom)
	}
	if err == nil && c.MinValues != 0 {
		s.lastRequired, err = s.path.lastOf(c.MinValues)
	}

	if err == nil && c.Else != "" {
		p := s.path
		if p == nil || !p.allowsDefault(m.Format) {
			return s, errors.New("else requires from to be a field path (no function except json), or $ with " +
				"format text")
		}
		s.absent = c.Else
		if len(p.steps) == 0 {
			m.empty = []byte(c.Else)
		} else {
			s.parent = &path{row: p.row, up: p.up, steps: p.steps[:len(p.steps)-1]}
		}
	}
	return s, err
}

// allowsDefault reports whether a column that reads p from a payload of this format may have Column.Else.
func (p *path) allowsDefault(format string) bool {
	if p.part != nil || p.bytes != nil {
		return false
	}
	if p.fn != "" && p.fn != "json" {
		return false
	}
	return len(p.steps) > 0 || format == "text"
}

// Kind returns the type of the column's values. The column must be valid.
func (c *Column) Kind() column.Kind { return kinds[strings.ToUpper(c.Type)] }
