package render

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/edge/decode"
	"signalbox/engine/sql"
	"signalbox/internal/wording"
)

// commentColumn is where trailing comments are aligned.
const commentColumn = 72

// writeCommented writes a line with an aligned trailing comment.
func writeCommented(b *strings.Builder, text, mark, comment string) {
	b.WriteString(text)
	if comment != "" {
		b.WriteString(strings.Repeat(" ", max(1, commentColumn-len([]rune(text)))) + mark + " " + comment)
	}
	b.WriteByte('\n')
}

// EdgeYAML returns edge.yaml, the configuration of the agent.
func (f *Input) EdgeYAML() string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Agent configuration: the source, and mappings from messages to streams. %s\n", f.provenance())
	b.WriteString("# Each column reads from the payload ($) or a topic level ({…}). Remove those you do not need. " +
		"Reference: docs/mapping.md\n")
	for _, flag := range f.Overrides {
		b.WriteString(FlagsComment + flag + "\n")
	}
	b.WriteString("\n")

	f.writeSource(&b)
	for line := range strings.Lines(f.Explanation) {
		if line != "\n" {
			b.WriteString("# ")
		}
		b.WriteString(line)
	}

	f.writeIgnored(&b)
	b.WriteString("\nmappings:\n")
	for _, t := range f.Drafts {
		WriteMapping(t, &b)
	}
	return b.String()
}

// writeSource writes the broker or source section.
func (f *Input) writeSource(b *strings.Builder) {
	indent := "  "
	s := f.Broker.Source
	if s == nil {
		fmt.Fprintf(b, "mqtt:\n  brokers: [%s]\n", prose.Quote(f.Broker.URL))
	} else {
		key := map[bool]string{false: "url", true: "listen"}[s.Listen]
		fmt.Fprintf(b, "# Messages come from the `sources` below, not from an MQTT broker. For their settings, see "+
			"docs/sources.md\nmqtt: {brokers: []}\nsources:\n  - %s: %s\n", key, prose.Quote(s.Address))
		indent = "    "
		if len(s.Topics) > 0 {
			fmt.Fprintf(b, "    topics: %s\n", prose.Quotes(s.Topics))
		}
		if s.Registry != "" {
			fmt.Fprintf(b, "    registry: %s\n", prose.Quote(s.Registry))
		}
		if s.Password {
			b.WriteString("    password: env:SIGNALBOX_SOURCE_PASSWORD # or file:PATH\n")
		}
	}

	for _, kv := range [][2]string{{"username", f.Broker.Username}, {"password", f.Broker.Password},
		{"ca_file", f.Broker.CA}, {"cert_file", f.Broker.Cert}, {"key_file", f.Broker.Key}} {
		if kv[1] != "" {
			fmt.Fprintf(b, "%s%s: %s\n", indent, kv[0], prose.Quote(kv[1]))
		}
	}
}

// writeIgnored writes which unmapped topics and fields signalbox up should not report.
func (f *Input) writeIgnored(b *strings.Builder) {
	if len(f.Watch) > 0 {
		fmt.Fprintf(b, "\n# signalbox up warns about topics without a mapping only if they match these "+
			"filters\nwatch: %s\n",
			prose.Quotes(f.Watch))
	}

	var list []string
	for _, u := range f.Unread {
		if u.Wanted && !slices.ContainsFunc(f.Drafts, func(t *model.Draft) bool {
			return model.TopicPattern(t.Levels) == u.Topic
		}) && !slices.Contains(list, u.Topic) {
			list = append(list, u.Topic)
		}
	}
	if _, err := decode.ParseTopics(list); err == nil && len(list) > 0 {
		fmt.Fprintf(b, "\n# signalbox up warns about topics that no mapping reads, except for those listed "+
			"here\nignore: %s\n",
			prose.Quotes(list))
	}

	names := []string{}
	for _, l := range f.Losses {
		names = append(names, l.Key)
	}
	fmt.Fprintf(b, "\n# signalbox up warns about fields that no column stores, except for those listed "+
		"here\nleft_out: %s\n",
		prose.Quotes(names))
}

func (f *Input) provenance() string {
	return fmt.Sprintf("Inferred from %s on %s.", wording.Count(f.Messages, "message"), wording.Count(f.Topics, "topic"))
}

// WriteMapping writes one entry of the mappings list.
func WriteMapping(t *model.Draft, b *strings.Builder) {
	m := t.Mapping()
	topics := map[string]bool{}
	for _, s := range t.Samples {
		topics[s.Topic] = true
	}
	heading := wording.Count(len(topics), "topic") + ", such as " + prose.Clean(t.Samples[0].Topic, 60)
	if t.Profile != nil {
		heading = t.Profile.Name + ": " + heading
	}
	if t.Product != "" {
		heading += ". Names and scales come from the profile of " + t.Product
	}

	fmt.Fprintf(b, "  # %s\n", heading)
	fmt.Fprintf(b, "  - topic: %s\n", prose.Quote(m.Topic))

	line := func(key, value, comment string) {
		if value != "" {
			writeCommented(b, "    "+key+": "+value, "#", comment)
		}
	}
	if m.Fallback {
		line("fallback", "true", "this mapping gets the messages that the other mappings of this topic reject")
	}
	line("encoding", m.Encoding, "")
	if m.MaxBytes > 0 {
		line("max_bytes", fmt.Sprint(m.MaxBytes), "size limit of a message, raised because long messages were seen")
	}

	if m.Format == "" {
		b.WriteString("    # line protocol: each line carries its stream, columns and timestamp\n")
		writeColumns(t, b)
		return
	}

	line("format", m.Format, "")
	if m.Separator != "" {
		line("separator", prose.Quote(m.Separator), "")
	}
	if m.Schema != "" {
		line("schema", prose.Quote(m.Schema), "")
		line("message", m.Message, "")
	}
	if len(m.Nodes) > 0 {
		line("nodes", "["+prose.Join(m.Nodes, prose.Quote)+"]", "at startup, the agent asks these Sparkplug nodes to "+
			"resend their metric names")
	}

	line("stream", prose.QuoteIf(m.Stream), "")
	if m.Rows != "" {
		line("rows", prose.Quote(m.Rows), "each element at this path becomes one reading")
	}
	if m.Where != "" {
		line("where", prose.Quote(m.Where), "only messages that match this filter are read by this mapping")
	}
	if m.Values > 0 {
		line("values", fmt.Sprint(m.Values), "number of values (or bytes) in a message; messages of another length "+
			"are rejected")
	}

	line("retained", m.Retained, "read the broker's retained message when the agent starts")
	line("time", timeYAML(m.Time), t.TimeReason)
	writeColumns(t, b)
}

func writeColumns(t *model.Draft, b *strings.Builder) {
	if len(t.MappedColumns()) > 0 {
		b.WriteString("    columns:\n")
	}
	for _, c := range t.MappedColumns() {
		text := fmt.Sprintf("      - {name: %s, from: %s", prose.QuoteIf(c.Name), prose.Quote(c.From))
		if c.From == "" {
			text = fmt.Sprintf("      - {name: %s, value: %s", prose.QuoteIf(c.Name), prose.Quote(c.Value))
		}

		if len(c.When) > 0 {
			text += ", when: " + whenYAML(c.When)
		}
		if c.Type != "STRING" {
			text += ", type: " + c.Type
		}
		if c.Unit != "" {
			text += ", unit: " + prose.Quote(c.Unit)
		}
		if len(c.Units) > 0 {
			text += ", units: " + unitsYAML(c.Units)
		}
		if c.UnitFrom != "" {
			text += ", unit_from: " + prose.Quote(c.UnitFrom)
		}
		if c.Decimal != "" {
			text += ", decimal: " + prose.Quote(c.Decimal)
		}

		if len(c.NoValue) > 0 {
			text += ", no_value: [" + prose.Join(c.NoValue, NumberOrQuoted) + "]"
		}
		if c.Bits != "" {
			text += ", bits: " + prose.Quote(c.Bits)
		}
		if c.Signed > 0 {
			text += fmt.Sprint(", signed: ", c.Signed)
		}
		if c.Divide != 0 {
			text += ", divide: " + prose.Number(c.Divide)
		}
		if c.Exponent != "" {
			text += ", exponent: " + prose.Quote(c.Exponent)
		}
		if c.Plus != 0 {
			text += ", plus: " + prose.Number(c.Plus)
		}

		if n := t.MinValues(&c); n > 0 {
			text += fmt.Sprint(", min_values: ", n)
		}
		if c.Else != "" {
			text += ", else: " + prose.QuoteIf(c.Else)
		}
		if c.Required {
			text += ", required: true"
		}

		if len(c.Names) == 0 {
			writeCommented(b, text+"}", "#", summarizeValues(c.Stats, c.Type))
			continue
		}

		fmt.Fprintf(b, "      - name: %s\n        from: %s\n", prose.QuoteIf(c.Name), prose.Quote(c.From))
		if len(c.When) > 0 {
			fmt.Fprintf(b, "        when: %s\n", whenYAML(c.When))
		}
		if len(c.NoValue) > 0 {
			fmt.Fprintf(b, "        no_value: [%s]\n", prose.Join(c.NoValue, NumberOrQuoted))
		}
		if c.Else != "" {
			fmt.Fprintf(b, "        else: %s\n", prose.QuoteIf(c.Else))
		}
		if c.Required {
			b.WriteString("        required: true\n")
		}

		writeCommented(b, "        names:", "#", "display names from the devices or their profile; edit as needed")
		for _, id := range slices.Sorted(maps.Keys(c.Names)) {
			fmt.Fprintf(b, "          %s: %s\n", prose.Quote(id), prose.Quote(c.Names[id]))
		}
	}
}

func timeYAML(t decode.Time) string {
	text := "{from: " + prose.Quote(t.From)
	if t.From == "received" {
		text = "{from: received"
	}
	for _, kv := range [][2]string{{"plus", t.Plus}, {"every", t.Every}, {"will", t.Will}, {"unit", t.Unit},
		{"format", t.Format}, {"zone", t.Zone}, {"clock", t.Clock}, {"else", t.Else}} {
		if kv[1] != "" {
			text += ", " + kv[0] + ": " + prose.Quote(kv[1])
		}
	}
	return text + "}"
}

// PageYAML returns page.yaml, with the dashboard's titles, units and an example threshold.
func (f *Input) PageYAML() string {
	var b strings.Builder
	b.WriteString("# Dashboard settings: titles, units and thresholds for orange (warn) or red (bad). All keys: " +
		"docs/page.md\npage:\n")
	if f.Page == "" {
		b.WriteString("  title: Overview\n")
	} else {
		f.writeSeparatePage(&b)
	}

	units := map[string]string{}
	example := ""
	limit := ""
	for _, s := range f.Streams {
		for _, c := range s.Columns {
			if have, ok := units[c.Name]; ok && have != c.DisplayUnit { // the streams disagree on the unit
				c.DisplayUnit = ""
			}
			units[c.Name] = c.DisplayUnit
		}
		if c := s.MainValue(); c != nil && example == "" {
			example = c.Name
			limit = prose.Number(model.SuggestedLimit(c.Stats.Min, c.Stats.Max))
		}
	}

	maps.DeleteFunc(units, func(name, unit string) bool { return unit == "" && name != example })
	for i, name := range slices.Sorted(maps.Keys(units)) {
		if i == 0 {
			b.WriteString("  columns:\n")
		}

		settings := "title: " + prose.Quote(prose.Title(name))
		if units[name] != "" {
			settings += ", unit: " + prose.Quote(prose.Clean(units[name], 20))
		}
		comment := ""
		if name == example {
			comment = fmt.Sprintf(`to show high values in red: {…, bad: "> %s"}`, limit)
		}

		writeCommented(&b, fmt.Sprintf("    %s: {%s}", prose.QuoteIf(name), settings), "#", comment)
	}
	return b.String()
}

// writeSeparatePage puts added streams on their own dashboard page, next to the user's pages.
func (f *Input) writeSeparatePage(b *strings.Builder) {
	fmt.Fprintf(b, "  name: %s\n  title: %s\n", prose.Quote(f.Page), prose.Quote(prose.Title(f.Streams[0].Name)))
	writeCommented(b,
		"  columns_of: ["+prose.Join(f.Streams, func(s *model.Stream) string {
			return prose.Join(objectNames(s), prose.QuoteIf)
		})+"]", "#", "each page has its own titles and thresholds; set those of this page here")

	charts := "  charts:\n"
	for _, s := range f.Streams {
		if c := s.MainValue(); c != nil {
			keys, _ := keyClauses(s)
			start, _ := windowNames(s)
			query := fmt.Sprintf("SELECT %s, %s%s FROM %s", start, keys, sql.QuoteName(c.Name),
				sql.QuoteName(s.Name+model.MeanTable))
			fmt.Fprintf(b, "%s    - {title: %s, query: %s}\n", charts, prose.Quote(prose.Title(s.Name+"_"+c.Name)),
				prose.Quote(query))
			charts = ""
		}
	}

	b.WriteString("  tables:\n")
	for _, s := range f.Streams {
		fmt.Fprintf(b, "    - table: %s\n", prose.QuoteIf(s.Name+model.NowTable))
	}
}

// NumberOrQuoted formats text as a YAML number if it is one, and as a string otherwise.
func NumberOrQuoted(text string) string {
	if f, ok := decode.Number(text); ok {
		return prose.Number(f)
	}
	return prose.Quote(text)
}

// unitsYAML formats the `units` setting of a column.
func unitsYAML(units map[string]float64) string {
	return "{" + prose.Join(slices.Sorted(maps.Keys(units)), func(unit string) string {
		return prose.QuoteIf(unit) + ": " + prose.Number(units[unit])
	}) + "}"
}

// whenYAML formats the `when` setting of a column.
func whenYAML(when map[string]string) string {
	return "{" + prose.Join(slices.Sorted(maps.Keys(when)), func(name string) string {
		return prose.QuoteIf(name) + ": " + prose.Quote(when[name])
	}) + "}"
}

// FlagsComment starts the lines of edge.yaml that record the user's overrides.
const FlagsComment = "# Made with: "
