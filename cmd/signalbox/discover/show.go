package discover

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"signalbox/core/output"
	"signalbox/engine/sql"
)

const (
	shownRows    = 5
	shownStreams = 6
	shownColumns = 8
)

// Show prints what was found, with the first rows as they arrive.
func (f *Findings) Show(w io.Writer) error {
	var known []string
	for _, t := range f.tables {
		if t.dialect != nil {
			known = append(known, t.dialect.Name)
		}
		if t.product != "" {
			known = append(known, t.product)
		}
	}
	if slices.Sort(known); len(known) > 0 {
		known = slices.Compact(known)
		fmt.Fprintf(w, "Recognised: %s\n", strings.Join(known, ", "))
	}
	for i, s := range f.streams {
		if i == shownStreams {
			var names []string
			for _, s := range f.streams[i:] {
				names = append(names, s.name)
			}
			fmt.Fprintf(w, "\nand %s: %s\n", count(len(names), "more stream"), clean(strings.Join(names, ", "), 400))
			break
		}
		if err := f.showStream(w, s); err != nil {
			return err
		}
	}
	if len(f.Losses) > 0 {
		fmt.Fprintln(w, "\nNot taken from the messages:")
		for i, l := range f.Losses {
			if i == maxListed {
				fmt.Fprintf(w, "  and %d more\n", len(f.Losses)-i)
				break
			}
			fmt.Fprintf(w, "  %s\n", l)
		}
	}
	var b strings.Builder
	f.remarks(&b, "")
	_, err := io.WriteString(w, b.String())
	return err
}

// rowsOf counts the newest values of a stream.
func (f *Findings) rowsOf(s *stream) (int, error) {
	all, err := f.engine.Query("SELECT count(*) FROM " + sql.QuoteName(s.name+nowTable))
	if err != nil {
		return 0, err
	}
	return int(all.Cols[0].I64[0]), nil
}

// shown are the columns that a person sees first.
func (s *stream) shown() []string {
	names := append(s.keys(), "time")
	if name, _ := s.deviceColumn(); name != "" {
		names = append(names, name)
	}
	var list []*col
	for i := range s.columns {
		if !s.columns[i].key {
			list = append(list, &s.columns[i])
		}
	}
	if room := max(0, shownColumns-len(names)); len(list) > room {
		list = s.mainFirst(byWorth(list))[:room]
	}
	for _, c := range list {
		names = append(names, c.Name)
	}
	return names
}

func (f *Findings) showStream(w io.Writer, s *stream) error {
	names := s.shown()
	n, err := f.rowsOf(s)
	if err != nil {
		return err
	}
	rows, err := f.engine.Query(fmt.Sprintf("SELECT %s FROM %s ORDER BY 1 LIMIT %d", quoted(names), sql.QuoteName(s.name+nowTable), shownRows))
	if err != nil {
		return err
	}
	more := ""
	if n := len(slices.DeleteFunc(slices.Clone(s.columns), func(c col) bool { return slices.Contains(names, c.Name) })); n > 0 {
		more = fmt.Sprintf(", %s more", count(n, "column"))
	}
	if n > rows.Len {
		more += fmt.Sprintf(", the first %d of %d rows", rows.Len, n)
	}
	fmt.Fprintf(w, "\n%s%s\n%s\n", s.name, more, s.taken()+s.whenMissed())
	out, err := output.New("table", w, rows.Schema)
	if err != nil {
		return err
	}
	if err := out.Write(rows, nil); err != nil {
		return err
	}
	return out.Close()
}

// taken says the two guesses on which all depends: what a device is, and when a value was measured.
func (s *stream) taken() string {
	rows := "One row: all messages are of one device."
	if keys := s.keys(); len(keys) > 0 {
		rows = "A row for each " + clean(strings.Join(keys, " and "), 100) + "."
	}
	if t := s.tables[0]; t.time.Every != "" {
		rows += " The numbers of " + clean(t.rows, 60) + " are taken for readings one after the other, the newest last."
	}
	at := slices.IndexFunc(s.tables, func(t *table) bool { return t.time.From != "received" && t.time.From != "$" }) // $ is a topic that has nothing else
	switch {
	case at < 0:
		return rows + " The time is that of receipt."
	case s.tables[at].time.From == "": // line protocol
		return rows
	}
	return rows + " The time is " + clean(s.tables[at].time.From, 60) + "."
}

var plainWord = lazy(`^[\pL\d_@%+=:,./-]+$`)

// ShellWord writes a text so that a person can copy it into a command.
func ShellWord(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	if strings.Contains(s, "'") && !strings.ContainsAny(s, "\"$`\\!") {
		return `"` + s + `"`
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
