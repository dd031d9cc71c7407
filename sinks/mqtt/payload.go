package mqtt

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"signalbox/engine/column/text"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// rowPayload encodes row i as {"v":1,"table":…,"id":…,"revision":…,"index":…,"complete":…,"expected":…,"row":{…}}.
func rowPayload(b *sinks.Batch, i int) []byte {
	dst := append([]byte(`{"v":`), strconv.Itoa(row.AlertVersion)...)
	dst = append(dst, `,"table":`...)
	dst = text.AppendString(dst, b.Table.Name)
	dst = fmt.Appendf(dst, `,"id":"%x","revision":%d,"index":%d`, b.IDs[i], b.Revisions[i], b.Index)
	if b.Complete != nil && b.Expected != nil {
		dst = fmt.Appendf(dst, `,"complete":%d,"expected":%d`, b.Complete[i], b.Expected[i])
	}

	dst = append(dst, `,"row":{`...)
	for c, f := range b.Rows.Schema.Fields {
		if c > 0 {
			dst = append(dst, ',')
		}
		dst = append(text.AppendString(dst, f.Name), ':')
		dst = text.AppendJSON(dst, f.Type, row.Cell(b.Rows, c, i))
	}
	return append(dst, '}', '}')
}

// topicOf escapes the levels, and joins them to the prefix.
func topicOf(prefix string, levels ...string) string {
	var b strings.Builder
	b.WriteString(prefix)
	for _, l := range levels {
		b.WriteByte('/')
		writeLevel(&b, l)
	}
	return b.String()
}

// maxLevel bounds an escaped level in bytes, because a whole topic may have only 65,535.
const maxLevel = 1024

// writeLevel escapes one level of a topic, and truncates it at about maxLevel bytes.
func writeLevel(b *strings.Builder, level string) {
	if level == "" {
		b.WriteString("%00")
		return
	}

	start := b.Len()
	for i := range len(level) {
		// Cut only between characters, because a broker disconnects on a topic that is not UTF-8.
		if b.Len()-start >= maxLevel && utf8.RuneStart(level[i]) {
			return
		}

		switch c := level[i]; {
		case isReservedInLevel(c) || (i == 0 && c == '$'):
			fmt.Fprintf(b, "%%%02X", c)
		default:
			b.WriteByte(c)
		}
	}
}

// isReservedInLevel reports whether c is a control character, has a meaning in MQTT topics, or is the escape character.
func isReservedInLevel(c byte) bool {
	switch c {
	case '/', '+', '#', '%':
		return true
	}
	return c < 0x20 || c == 0x7f
}

// entityLevels returns the topic levels of row i: "table", the table's name, and the values of the entity columns. Rows
// without an entity share one topic, which keeps the number of retained messages small.
func entityLevels(b *sinks.Batch, i int) []string {
	out := []string{"table", b.Table.Name}
	for _, n := range b.Table.Entity {
		c := b.Rows.Schema.Ordinal(n)
		if d := row.Cell(b.Rows, c, i); c >= 0 && !d.Null {
			out = append(out, strings.ToValidUTF8(text.Of(b.Rows.Schema.Fields[c].Type, d), "�"))
		} else {
			out = append(out, "")
		}
	}
	return out
}
