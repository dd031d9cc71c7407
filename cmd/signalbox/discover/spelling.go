package discover

import (
	"cmp"
	"strings"

	"signalbox/engine/column"
)

// inOneSpelling gives the tags and fields of line protocol that differ only in their capitals the first name: SQL has one column for them.
// Of two in one line, the second is left out, as the core will do.
func (t *trial) inOneSpelling(a *analysis) {
	first := map[string]string{}
	for i, b := range t.batches {
		out, has := &column.Batch{Schema: &column.Schema{Name: b.Schema.Name}, Len: b.Len}, map[string]bool{}
		for j, f := range b.Schema.Fields {
			key := strings.ToLower(b.Schema.Name + " " + f.Name)
			if first[key] = cmp.Or(first[key], f.Name); first[key] != f.Name {
				a.note(ValueLost, b.Schema.Name, "%s: %s and %s differ only in their capitals, and a stream has one column for both. Values of %[3]s may be lost: let the sender call it otherwise", clean(b.Schema.Name, 60), clean(first[key], 60), clean(f.Name, 60))
				t.batches[i] = out
			}
			if j == b.Schema.Time {
				out.Schema.Time = len(out.Cols)
			}
			if f.Name = first[key]; !has[key] {
				has[key], out.Schema.Fields, out.Cols = true, append(out.Schema.Fields, f), append(out.Cols, b.Cols[j])
			}
		}
	}
}
