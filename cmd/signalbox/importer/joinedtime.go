package importer

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/static"
	"signalbox/internal/textfile"
)

// joinedTime holds the column indexes of a time that a file has in two columns, as in --column time=Date+Time. The date
// is read into the stream's column, and the time of day into an extra column after those of the stream.
type joinedTime struct{ date, clock int }

// fileColumns are the columns that are read from one CSV, JSON or workbook file.
type fileColumns struct {
	*column.Schema
	joins []joinedTime
}

// splitJoined returns the columns to read from a file, with each time named DATE+CLOCK split in two. head is the
// beginning of the file. A name is not split if the file has a column with that exact name, including the plus sign.
func splitJoined(schema *column.Schema, head string) (fileColumns, error) {
	c := fileColumns{Schema: &column.Schema{Name: schema.Name, Fields: slices.Clone(schema.Fields), Time: schema.Time}}
	for i, f := range schema.Fields {
		date, clock, hasPlus := strings.Cut(f.Name, "+")
		isTime := f.Type.Kind == column.Timestamp || f.Type.Kind == column.TimestampNTZ
		if !hasPlus || !isTime || namesColumn(head, f.Name) {
			continue
		}

		date = strings.TrimSpace(date)
		clock = strings.TrimSpace(clock)
		for _, part := range []string{date, clock} {
			if !namesColumn(head, part) {
				return c, fmt.Errorf("it has neither a column %q, nor a column %q to join", f.Name, part)
			}
			if ddl.Ordinal(c.Schema, part) >= 0 {
				return c, fmt.Errorf("its column %q cannot be both a part of %q and a column of its own", part, f.Name)
			}
		}

		c.Fields[i].Name = date
		c.joins = append(c.joins, joinedTime{date: i, clock: len(c.Fields)})
		c.Fields = append(c.Fields, column.Field{Name: clock, Type: column.Of(column.String)})
	}
	return c, nil
}

// namesColumn reports whether the header in head has the named column. It matches names as package static does.
func namesColumn(head, name string) bool {
	headers, _ := static.Headers(head) // reading the file reports its mistakes
	return slices.ContainsFunc(slices.Concat(headers...), func(own string) bool {
		return strings.EqualFold(strings.TrimSpace(own), name) || strings.EqualFold(strings.Join(strings.Fields(own), "_"), name)
	})
}

// readHead returns the first headBytes of a file as text.
func readHead(open static.Open) (string, error) {
	in, err := open()
	if err != nil {
		return "", err
	}
	defer in.Close()
	head, err := io.ReadAll(io.LimitReader(textfile.Reader(in), headBytes))
	return string(head), err
}

func (c fileColumns) isClock(ordinal int) bool {
	return slices.ContainsFunc(c.joins, func(j joinedTime) bool { return j.clock == ordinal })
}

// midnight matches the time of day that exports and workbooks append to a plain date.
var midnight = regexp.MustCompile(`[T ]0?0:00(:00([.,]0+)?)?Z?$`)

// join appends each time of day to its date. If either part is missing, the time becomes NULL, because a date alone
// would silently mean midnight.
func (c fileColumns) join(values []string) {
	for _, j := range c.joins {
		if values[j.date] == "" || values[j.clock] == "" {
			values[j.date] = ""
			continue
		}
		values[j.date] = midnight.ReplaceAllString(values[j.date], "") + " " + values[j.clock]
	}
}
