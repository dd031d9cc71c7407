package importer

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/column/text"
	"signalbox/engine/plan"
	"signalbox/internal/lists"
	"signalbox/internal/wording"
)

// maxDevices bounds the number of devices that an import keeps track of.
const maxDevices = 1 << 20

// contents summarizes the rows of the files, so that the user can check how they were read.
type contents struct {
	key    []int // the declared key, or else the STRING columns
	keyed  bool  // the stream declares a key
	labels []int // columns that describe a reading rather than measure something

	filled []bool // by column: whether any row had a value
	first  string // the first row, as JSON

	devices *column.Batch   // the key of each distinct device
	seen    map[string]bool // the same keys, encoded
	device  []byte          // the encoded key of the current row
}

func newContents(stream engine.TableInfo) contents {
	s := stream.Schema
	c := contents{keyed: len(stream.Entity) > 0, filled: make([]bool, len(s.Fields)), seen: map[string]bool{}}

	keys := &column.Schema{Time: -1}
	for i, f := range s.Fields {
		if slices.Contains(stream.Entity, f.Name) || (!c.keyed && f.Type.Kind == column.String) {
			c.key = append(c.key, i)
			keys.Fields = append(keys.Fields, f)
		}
		if f.Type.Kind == column.String || f.Type.Kind == column.Date || plan.IsTimestamp(f.Type) {
			c.labels = append(c.labels, i)
		}
	}

	c.devices = column.NewBatch(keys, 0)
	return c
}

// identify sets c.device to the encoded key of a row.
func (c *contents) identify(s *column.Schema, row []column.Datum) {
	c.device = c.device[:0]
	for _, i := range c.key {
		c.device = codec.AppendValue(c.device, s.Fields[i].Type, row[i])
	}
}

// add includes a row in the summary. Call identify with the same row first.
func (c *contents) add(s *column.Schema, row []column.Datum) {
	if c.first == "" {
		c.first = text.RowJSON(s, row)
	}
	for i := range row {
		c.filled[i] = c.filled[i] || !row[i].Null
	}

	if !c.seen[string(c.device)] && len(c.seen) < maxDevices {
		c.seen[string(c.device)] = true
		c.devices.AppendRow(lists.Map(c.key, func(i int) column.Datum { return row[i] })...)
	}
}

func (c *contents) name(device int) string {
	return strings.Join(lists.Map(c.devices.Cols, func(col *column.Column) string {
		return text.Of(col.Type, col.Datum(device))
	}), "/")
}

// checkColumns refuses the current file if it has none of the key columns, or if it has undeclared columns but no value
// column. A file with only times and keys is accepted, as events without values.
func (m *Import) checkColumns() error {
	for _, kind := range []string{"key", "value"} {
		var names []string
		supplied := false
		for i, f := range m.schema.Fields {
			isKey := m.found.keyed && slices.Contains(m.found.key, i)
			if i != m.schema.Time && isKey == (kind == "key") {
				names = append(names, f.Name)
				supplied = supplied || m.present[i] || (isKey && m.constants.isSet[i])
			}
		}

		needed := kind == "key" || m.undeclared
		if needed && names != nil && !supplied {
			remedy := fmt.Sprintf("map one with --column %s=NAME_IN_FILE", names[0])
			if kind == "key" {
				remedy += fmt.Sprintf(", or name the file's device with --set %s=VALUE", names[0])
			}
			return fmt.Errorf("it has no %s column of %s (%s): %s",
				kind, m.schema.Name, strings.Join(names, ", "), remedy)
		}
	}
	return nil
}

// Summary returns lines that show the user how the files were interpreted.
func (m *Import) Summary() []string {
	c := &m.found
	names := m.fileSchema().Fields
	lines := []string{fmt.Sprintf("time:      column %s, %s", names[m.schema.Time].Name, &m.local)}

	if c.keyed {
		var devices []string
		for i := range c.devices.Len {
			devices = append(devices, c.name(i))
		}
		lines = append(lines, fmt.Sprintf("devices:   %d (%s)", len(devices), wording.Few(devices, 5)))
	}

	var filled []string
	for i, f := range m.schema.Fields {
		if c.filled[i] {
			filled = append(filled, f.Name)
		}
	}
	return append(lines, "columns:   "+strings.Join(filled, ", "), fmt.Sprintf("first row: %.400s", c.first))
}

// Completions describes how stored readings will be completed, or returns "" if none will be. Call Compare first.
func (m *Import) Completions() string {
	if m.Completed() == 0 {
		return ""
	}
	note := fmt.Sprintf("the files complete %s with more values.", wording.Count(m.Completed(), "stored reading"))
	if m.archives {
		note += " Archived files do not change: for an archived reading, the archive gets only the added values, " +
			"as readings of their own." + m.omittedColumns()
	}
	return note
}

// omittedColumns returns sentences about the columns that are left out when added values become a reading of their own,
// or "" if there are no such columns.
func (m *Import) omittedColumns() string {
	names := lists.Map(slices.Sorted(maps.Keys(m.overlap.omitted)), func(i int) string { return m.schema.Fields[i].Name })
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf(" These come without %s, so that no value counts twice. If such a column only describes a "+
		"reading, as a site number does, keep it with --label %s", strings.Join(names, ", "), names[0])
}

// Doubts returns warnings that the files may have been read differently than the user intends. Call Compare first.
func (m *Import) Doubts() []string {
	return slices.DeleteFunc(append(slices.Clone(m.doubts), m.crowdingWarning(), m.Shifted()), func(s string) bool { return s == "" })
}

// Conflicts returns warnings about readings that the user probably does not want to import. Call Compare first.
func (m *Import) Conflicts() (warnings []string) {
	replace := fmt.Sprintf("To replace stored readings, first run signalbox forget %s with --from and --to", m.schema.Name)
	if x := m.overlap; x.conflicts > 0 {
		warnings = append(warnings, fmt.Sprintf("history has other values for the same device and time in %s, "+
			"such as %.400s. Both versions would count. %s", wording.Count(x.conflicts, "reading"), x.example, replace))
	}
	if x := m.overlap; x.trimmed > 0 {
		warnings = append(warnings, fmt.Sprintf("history has %s with only some values of the files, and cannot "+
			"complete readings until all nodes are upgraded. The missing values are added as readings of their own, "+
			"which can turn the results of lag and max_by NULL.%s", wording.Count(x.trimmed, "reading"), m.omittedColumns()))
	}
	if names := m.forgotten.found(); names != nil {
		warnings = append(warnings, "the files would bring back forgotten devices: "+wording.Few(names, 5))
	}
	return warnings
}
