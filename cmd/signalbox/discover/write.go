package discover

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"signalbox/edge/decode"
	"signalbox/engine/sql"
)

// The tables that every stream gets.
const (
	nowTable  = "_now"
	meanTable = "_minutes"
)

// quote writes a text for YAML: JSON is a part of it.
func quote(s string) string {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if enc.Encode(strings.ToValidUTF8(s, "\uFFFD")) != nil {
		return `""`
	}
	return strings.TrimSpace(b.String())
}

// beside puts a comment behind a line, where the others are.
func beside(b *strings.Builder, text, mark, comment string) {
	b.WriteString(text)
	if comment != "" {
		b.WriteString(strings.Repeat(" ", max(1, 72-len([]rune(text)))) + mark + " " + comment)
	}
	b.WriteByte('\n')
}

// mapping is the mapping of a table.
func (t *table) mapping() decode.Mapping {
	m := decode.Mapping{Topic: pattern(t.levels), Encoding: t.form.encoding, Fallback: t.fallback}
	for _, s := range t.samples {
		if n := len(s.Payload); n > 60<<10 {
			m.MaxBytes = 1 << 20
		}
	}
	for _, c := range t.written() {
		c.MinValues = t.minValues(&c)
		m.Columns = append(m.Columns, c.Column)
	}
	if t.form.format == "line_protocol" {
		return m
	}
	m.Format, m.Separator, m.Stream, m.Rows, m.Time, m.Where, m.Values = cmp.Or(t.form.packed, t.form.format), t.form.separator, t.stream, t.rows, t.time, t.where, t.lineLength()+t.headingLength()+t.frameLength()
	if t.keyless != "" && t.rows != "" { // where would ask the rows, which may list the devices
		m.Where = ""
	}
	m.Schema, m.Message, m.Nodes = t.form.schema, t.form.message, t.nodes()
	if t.time.From == "received" || t.time.Will != "" || slices.ContainsFunc(t.samples, func(s sample) bool { return s.Retained }) { // what is kept later looks like any other message now
		m.Retained = "keep"
	}
	t.keep(&m)
	return m
}

// written are the columns of the mapping.
func (t *table) written() []col {
	if t.pivot != nil {
		return slices.Concat(t.columns, t.pivot.long)
	}
	if t.sendsChanges() {
		return append(slices.Clone(t.columns), col{Column: emptied, v: &values{n: 1}})
	}
	return t.columns
}

// lineLength is how many values each line of CSV has, 0 = it is not always the same.
func (t *group) lineLength() (n int) {
	if t.form.format != "csv" || t.form.names {
		return 0
	}
	for _, s := range t.samples {
		for _, d := range s.docs {
			if n != 0 && len(d.Members) != n {
				return 0
			}
			n = len(d.Members)
		}
	}
	return n
}

// edgeYAML writes the configuration of the agent.
func (f *layout) edgeYAML() string {
	var b strings.Builder
	fmt.Fprintf(&b, "# What signalbox reads from the broker, and how. %s\n", f.from())
	b.WriteString("# A column says where its value is in the message ($) or in the topic ({…}). Take out what you do not need. All keys: docs/mapping.md\n")
	for _, flag := range f.flags {
		b.WriteString(saidMark + flag + "\n")
	}
	b.WriteString("\n")
	f.place(&b)
	for line := range strings.Lines(f.explanation) {
		if line != "\n" {
			b.WriteString("# ")
		}
		b.WriteString(line)
	}
	f.others(&b)
	b.WriteString("\nmappings:\n")
	for _, t := range f.tables {
		t.yaml(&b)
	}
	return b.String()
}

// place says where the messages come from.
func (f *layout) place(b *strings.Builder) {
	indent, s := "  ", f.Broker.Source
	if s == nil {
		fmt.Fprintf(b, "mqtt:\n  brokers: [%s]\n", quote(f.Broker.URL))
	} else {
		key := map[bool]string{false: "url", true: "listen"}[s.Listen]
		fmt.Fprintf(b, "# There is no MQTT broker. All keys of sources: docs/sources.md\nmqtt: {brokers: []}\nsources:\n  - %s: %s\n", key, quote(s.Address))
		if indent = "    "; len(s.Topics) > 0 {
			fmt.Fprintf(b, "    topics: %s\n", quotes(s.Topics))
		}
		if s.Registry != "" {
			fmt.Fprintf(b, "    registry: %s\n", quote(s.Registry))
		}
		if s.Password {
			b.WriteString("    password: env:SIGNALBOX_SOURCE_PASSWORD # or file:PATH\n")
		}
	}
	for _, kv := range [][2]string{{"username", f.Broker.Username}, {"password", f.Broker.Password}, {"ca_file", f.Broker.CA}, {"cert_file", f.Broker.Cert}, {"key_file", f.Broker.Key}} {
		if kv[1] != "" {
			fmt.Fprintf(b, "%s%s: %s\n", indent, kv[0], quote(kv[1]))
		}
	}
}

// others says which topics signalbox up does not name although no mapping reads them.
func (f *layout) others(b *strings.Builder) {
	if len(f.watch) > 0 {
		fmt.Fprintf(b, "\n# New topics are looked for here only\nwatch: %s\n", quotes(f.watch))
	}
	var list []string
	for _, u := range f.Unread {
		if u.wanted && !slices.ContainsFunc(f.tables, func(t *table) bool { return pattern(t.levels) == u.topic }) && !slices.Contains(list, u.topic) {
			list = append(list, u.topic)
		}
	}
	if _, err := decode.ParseTopics(list); err == nil && len(list) > 0 {
		fmt.Fprintf(b, "\n# Not read, and not named as new topics\nignore: %s\n", quotes(list))
	}
	names := []string{}
	for _, l := range f.Losses {
		names = append(names, l.Key)
	}
	fmt.Fprintf(b, "\n# Values that no column reads, by name. signalbox up names others when they come\nleft_out: %s\n", quotes(names))
}

// quotes writes texts as a list for YAML.
func quotes(list []string) string {
	return "[" + joined(list, quote) + "]"
}

// joined writes each of some names, with commas between them.
func joined[T any](names []T, write func(T) string) string {
	out := make([]string, len(names))
	for i, n := range names {
		out[i] = write(n)
	}
	return strings.Join(out, ", ")
}

func (f *layout) from() string {
	return fmt.Sprintf("Found in %s on %s.", count(f.Messages, "message"), count(f.Topics, "topic"))
}

// maxRemark is how many letters one has.
const maxRemark = 900

const maxListed = 20 // topics that are not read, in comments and on the terminal

func (t *table) yaml(b *strings.Builder) {
	m := t.mapping()
	topics := map[string]bool{}
	for _, s := range t.samples {
		topics[s.Topic] = true
	}
	what := count(len(topics), "topic") + ", such as " + clean(t.samples[0].Topic, 60)
	if t.dialect != nil {
		what = t.dialect.Name + ": " + what
	}
	if t.product != "" {
		what += ". Names and scales are those of " + t.product
	}
	fmt.Fprintf(b, "  # %s\n", what)
	fmt.Fprintf(b, "  - topic: %s\n", quote(m.Topic))
	line := func(key, value, comment string) {
		if value != "" {
			beside(b, "    "+key+": "+value, "#", comment)
		}
	}
	if m.Fallback {
		line("fallback", "true", "for what the other mappings of this topic refuse")
	}
	line("encoding", m.Encoding, "")
	if m.MaxBytes > 0 {
		line("max_bytes", fmt.Sprint(m.MaxBytes), "some messages are long")
	}
	if m.Format == "" {
		b.WriteString("    # line protocol: it names streams, columns and time itself\n")
		t.columnsYAML(b)
		return
	}
	line("format", m.Format, "")
	if m.Separator != "" {
		line("separator", quote(m.Separator), "")
	}
	if m.Schema != "" {
		line("schema", quote(m.Schema), "")
		line("message", m.Message, "")
	}
	if len(m.Nodes) > 0 {
		line("nodes", "["+joined(m.Nodes, quote)+"]", "they are asked for their values at the first start")
	}
	line("stream", quoteIf(m.Stream), "")
	if m.Rows != "" {
		line("rows", quote(m.Rows), "each of these is a row")
	}
	if m.Where != "" {
		line("where", quote(m.Where), "other messages come on such topics, too")
	}
	if m.Values > 0 {
		line("values", fmt.Sprint(m.Values), "of more or fewer nobody knows which is which")
	}
	line("retained", m.Retained, "the broker keeps the last message: it counts when the agent starts")
	line("time", timeYAML(m.Time), t.note)
	t.columnsYAML(b)
}

func (t *table) columnsYAML(b *strings.Builder) {
	if len(t.written()) > 0 {
		b.WriteString("    columns:\n")
	}
	for _, c := range t.written() {
		text := fmt.Sprintf("      - {name: %s, from: %s", quoteIf(c.Name), quote(c.From))
		if c.From == "" {
			text = fmt.Sprintf("      - {name: %s, value: %s", quoteIf(c.Name), quote(c.Value))
		}
		if len(c.When) > 0 {
			text += ", when: " + whenYAML(c.When)
		}
		if c.Type != "STRING" {
			text += ", type: " + c.Type
		}
		if c.Unit != "" {
			text += ", unit: " + quote(c.Unit)
		}
		if len(c.Units) > 0 {
			text += ", units: " + unitsYAML(c.Units)
		}
		if c.UnitFrom != "" {
			text += ", unit_from: " + quote(c.UnitFrom)
		}
		if c.Decimal != "" {
			text += ", decimal: " + quote(c.Decimal)
		}
		if len(c.NoValue) > 0 {
			text += ", no_value: [" + joined(c.NoValue, numberOrQuoted) + "]"
		}
		if c.Bits != "" {
			text += ", bits: " + quote(c.Bits)
		}
		if c.Signed > 0 {
			text += fmt.Sprint(", signed: ", c.Signed)
		}
		if c.Divide != 0 {
			text += ", divide: " + short(c.Divide)
		}
		if c.Exponent != "" {
			text += ", exponent: " + quote(c.Exponent)
		}
		if c.Plus != 0 {
			text += ", plus: " + short(c.Plus)
		}
		if n := t.minValues(&c); n > 0 {
			text += fmt.Sprint(", min_values: ", n)
		}
		if c.Else != "" {
			text += ", else: " + quoteIf(c.Else)
		}
		if c.Required {
			text += ", required: true"
		}
		if len(c.Names) == 0 {
			beside(b, text+"}", "#", c.v.seen(c.Type))
			continue
		}
		fmt.Fprintf(b, "      - name: %s\n        from: %s\n", quoteIf(c.Name), quote(c.From))
		if len(c.When) > 0 {
			fmt.Fprintf(b, "        when: %s\n", whenYAML(c.When))
		}
		if len(c.NoValue) > 0 {
			fmt.Fprintf(b, "        no_value: [%s]\n", joined(c.NoValue, numberOrQuoted))
		}
		if c.Else != "" {
			fmt.Fprintf(b, "        else: %s\n", quoteIf(c.Else))
		}
		if c.Required {
			b.WriteString("        required: true\n")
		}
		beside(b, "        names:", "#", "as the devices or their manual say. Change them as you like")
		for _, id := range slices.Sorted(maps.Keys(c.Names)) {
			fmt.Fprintf(b, "          %s: %s\n", quote(id), quote(c.Names[id]))
		}
	}
}

func timeYAML(t decode.Time) string {
	text := "{from: " + quote(t.From)
	if t.From == "received" {
		text = "{from: received"
	}
	for _, kv := range [][2]string{{"plus", t.Plus}, {"every", t.Every}, {"will", t.Will}, {"unit", t.Unit}, {"format", t.Format}, {"zone", t.Zone}, {"clock", t.Clock}, {"else", t.Else}} {
		if kv[1] != "" {
			text += ", " + kv[0] + ": " + quote(kv[1])
		}
	}
	return text + "}"
}

// quoteIf quotes a name where YAML would read it as something else.
func quoteIf(s string) string {
	plain := s != "" && !strings.ContainsFunc(s, func(r rune) bool { return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	if plain && !unicode.IsDigit(rune(s[0])) && !slices.Contains([]string{"true", "false", "null", "yes", "no", "on", "off", "y", "n"}, strings.ToLower(s)) {
		return s
	}
	return quote(s)
}

// pageYAML writes what the page cannot know: units, and which values are good.
func (f *layout) pageYAML() string {
	var b strings.Builder
	b.WriteString("# How the page shows values: title, unit, and when they are orange (warn) or red (bad). All keys: docs/page.md\npage:\n")
	if f.page == "" {
		b.WriteString("  title: Overview\n")
	} else {
		f.ownPage(&b)
	}
	units, example, bad := map[string]string{}, "", ""
	for _, s := range f.streams {
		for _, c := range s.columns {
			if have, ok := units[c.Name]; ok && have != c.unit { // streams do not agree
				c.unit = ""
			}
			units[c.Name] = c.unit
		}
		if c := s.main(); c != nil && example == "" {
			example, bad = c.Name, short(limit(c.v.lo, c.v.hi))
		}
	}
	maps.DeleteFunc(units, func(name, unit string) bool { return unit == "" && name != example })
	for i, name := range slices.Sorted(maps.Keys(units)) {
		if i == 0 {
			b.WriteString("  columns:\n")
		}
		look := "title: " + quote(title(name))
		if units[name] != "" {
			look += ", unit: " + quote(clean(units[name], 20))
		}
		comment := ""
		if name == example {
			comment = fmt.Sprintf(`red when it is high: {…, bad: "> %s"}`, bad)
		}
		beside(&b, fmt.Sprintf("    %s: {%s}", quoteIf(name), look), "#", comment)
	}
	return b.String()
}

// ownPage shows what was added to a folder beside the pages that people have made.
func (f *layout) ownPage(b *strings.Builder) {
	fmt.Fprintf(b, "  name: %s\n  title: %s\n", quote(f.page), quote(title(f.streams[0].name)))
	beside(b, "  columns_of: ["+joined(f.streams, func(s *stream) string { return joined(s.objects(), quoteIf) })+"]", "#", "titles and limits of other pages do not count for these")
	charts := "  charts:\n"
	for _, s := range f.streams {
		if c := s.main(); c != nil {
			keys, _ := s.keyClauses()
			start, _ := s.windowNames()
			query := fmt.Sprintf("SELECT %s, %s%s FROM %s", start, keys, sql.QuoteName(c.Name), sql.QuoteName(s.name+meanTable))
			fmt.Fprintf(b, "%s    - {title: %s, query: %s}\n", charts, quote(title(s.name+"_"+c.Name)), quote(query))
			charts = ""
		}
	}
	b.WriteString("  tables:\n")
	for _, s := range f.streams {
		fmt.Fprintf(b, "    - table: %s\n", quoteIf(s.name+nowTable))
	}
}

// title makes a name for people of a column: oil_temp is Oil temp.
func title(name string) string {
	r := []rune(strings.ReplaceAll(name, "_", " "))
	r[0] = unicode.ToUpper(r[0])
	return string(r)
}

func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

func numberOrQuoted(text string) string {
	if f, ok := decode.Number(text); ok {
		return short(f)
	}
	return quote(text)
}
