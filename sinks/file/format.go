package file

import (
	"fmt"
	"hash/fnv"
	"net/url"
	"strconv"
	"strings"

	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// maxFolder bounds the name of a table's folder in bytes; file systems allow 255.
const maxFolder = 200

// folder returns the name of a table's folder. Tables with different names get different folders. That also holds on a
// case-insensitive file system, as far as it ignores letter case in the way that SQL does.
func folder(table string) string {
	name := url.PathEscape(row.Escape(table))
	name = strings.ReplaceAll(name, ".", "%2E")
	if table == "alerts" {
		return "_" + name
	}
	if len(name) > maxFolder {
		name = name[:maxFolder] + "-" + hash([]byte(table))
	}
	return name
}

// hash returns a checksum of eight hexadecimal digits, for use in the names of files and folders.
func hash(b []byte) string {
	h := fnv.New32a()
	h.Write(b)
	return fmt.Sprintf("%08x", h.Sum32())
}

func appendJSONL(dst []byte, b *sinks.Batch) []byte {
	names := row.Names(b.Rows.Schema)
	for i := range b.Rows.Len {
		dst = append(row.JSON(dst, b, i, names, fmt.Appendf(nil, `,"_deleted":%t`, row.Deleted(b, i))...), '\n')
	}
	return dst
}

func csvHeader(s *column.Schema) []byte {
	var dst []byte
	names := append([]string{row.ID, row.Revision, row.Index, row.Complete, row.Expected, "_deleted"}, row.Names(s)...)
	for i, n := range names {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendField(dst, n)
	}
	return append(dst, '\n')
}

func appendCSV(dst []byte, b *sinks.Batch) []byte {
	number := func(values []int32, i int) {
		dst = append(dst, ',')
		if values != nil {
			dst = strconv.AppendInt(dst, int64(values[i]), 10)
		}
	}

	for i := range b.Rows.Len {
		dst = fmt.Appendf(dst, "%x,%d,%d", b.IDs[i], b.Revisions[i], b.Index)
		number(b.Complete, i)
		number(b.Expected, i)
		dst = strconv.AppendBool(append(dst, ','), row.Deleted(b, i))

		for c, f := range b.Rows.Schema.Fields {
			dst = append(dst, ',')
			if d := row.Cell(b.Rows, c, i); !d.Null {
				dst = appendField(dst, text.Of(f.Type, d))
			}
		}
		dst = append(dst, '\n')
	}
	return dst
}

// appendField appends a CSV field, in quotes where necessary. The empty string is quoted to distinguish it from NULL.
func appendField(dst []byte, s string) []byte {
	isPlain := s != "" && !strings.ContainsAny(s, "\",\r\n")
	if isPlain && s[0] != ' ' && s[len(s)-1] != ' ' {
		return append(dst, s...)
	}

	dst = append(dst, '"')
	dst = append(dst, strings.ReplaceAll(s, `"`, `""`)...)
	return append(dst, '"')
}

func appendAlerts(dst []byte, b *sinks.Batch) []byte {
	for i := range b.Alerts {
		dst = appendAlert(dst, b.Index, &b.Alerts[i])
	}
	return dst
}

// appendAlert appends a transition as one line of JSON.
func appendAlert(dst []byte, index uint64, a *alert.Transition) []byte {
	pair := func(name, value string) {
		dst = append(text.AppendString(append(dst, ','), name), ':')
		dst = text.AppendString(dst, value)
	}

	dst = text.AppendString(append(dst, `{"id":`...), a.ID)
	dst = fmt.Appendf(dst, `,"seq":%d,"_index":%d,"historical":%t`, a.Seq, index, a.Historical)
	pair("at", text.Timestamp(a.At))
	pair("episode", text.Timestamp(a.Episode))
	pair("group", a.Group)
	pair("rule", a.Rule)
	pair("from", string(a.From))
	pair("state", string(a.To))
	pair("value", a.Value)
	pair("reason", a.Reason)
	if x := a.Incident; x != nil && x.Known {
		dst = fmt.Appendf(dst, `,"min_value":%g,"max_value":%g`, x.Min, x.Max)
	}

	dst = append(dst, `,"labels":`...)
	dst = append(dst, row.Labels(a.Labels)...)
	dst = append(dst, `,"annotations":`...)
	dst = append(dst, row.Labels(a.Annotations)...)
	return append(dst, '}', '\n')
}
