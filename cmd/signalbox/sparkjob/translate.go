package sparkjob

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/sql"
	"signalbox/internal/lists"
)

func quote(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

// translate rewrites the streaming clauses of a query as batch SQL, one at a time. All other text stays as it is.
func (j *Job) translate(t *Table, query *string) error {
	for text := *query; text != ""; text = *query {
		inputs, err := sql.StreamInputs(text)
		if err != nil || len(inputs) == 0 {
			return err
		}
		in := inputs[0]
		*query = text[:in.Start] + j.batchRelation(t, text, in) + text[in.End:]
	}
	return nil
}

// batchRelation returns the batch SQL that replaces one streaming input in text.
func (j *Job) batchRelation(t *Table, text string, in sql.StreamInput) string {
	from := plainRelation(text, in)
	arrival := false
	if in.Table != nil {
		isStream := slices.ContainsFunc(j.Streams, func(s Source) bool { return strings.EqualFold(s.Name, in.Table.Name) })
		arrival = in.Table.Stream && isStream && in.Dedup != nil && len(in.Dedup.Keys) > 0
		if arrival {
			from = quote(in.Table.Name + arrivalSuffix)
		}
	}

	plain := from
	from = withTimeColumn(from, in)
	if in.Dedup != nil {
		from = t.dedup(from, in, arrival)
	}
	if from != plain {
		from += aliasOf(in)
	}
	return from
}

// plainRelation returns the SQL of an input without STREAM and its streaming clauses.
func plainRelation(text string, in sql.StreamInput) string {
	if in.Table != nil {
		return quote(in.Table.Name)
	}
	return text[in.Start:in.Clauses]
}

// withTimeColumn wraps from in a subquery that adds the column which the input's WATERMARK clause computes. Without
// such a column, it returns from.
func withTimeColumn(from string, in sql.StreamInput) string {
	if in.Watermark == nil || in.Watermark.Alias == "" {
		return from
	}
	return fmt.Sprintf("(SELECT *, %s AS %s FROM %s)", in.Time, quote(in.Watermark.Alias), from)
}

// aliasOf returns the AS clause that keeps the name of a table which has become a subquery, or "" if none is needed.
func aliasOf(in sql.StreamInput) string {
	if in.Table == nil || in.Aliased {
		return ""
	}
	return " AS " + quote(in.Table.Name)
}

// dedup translates a DEDUP clause to a subquery that keeps the first row of each key. Rows are ordered by arrival if
// that is known, and otherwise by event time. arrival means that the caller has added arrivalColumn only for this
// purpose, so the subquery removes it again.
func (t *Table) dedup(from string, in sql.StreamInput, arrival bool) string {
	if len(in.Dedup.Keys) == 0 {
		return "(SELECT DISTINCT * FROM " + from + ")"
	}

	keys := strings.Join(lists.Map(in.Dedup.Keys, quote), ", ")
	order := cmp.Or(in.Time, keys)
	helpers := "_first"
	if arrival {
		order = "_arrival"
		helpers = "_first, _arrival"
	} else if in.Table != nil && strings.HasSuffix(in.Table.Name, arrivalSuffix) {
		order = arrivalColumn
	} else {
		t.note("of duplicates that differ outside the keys of DEDUP BY, Spark may keep another one")
	}

	first := fmt.Sprintf("row_number() OVER (PARTITION BY %s ORDER BY %s) = 1", keys, order)
	switch {
	case in.Dedup.Within && in.Watermark == nil:
		t.Skipped = "DEDUP … WITHIN WATERMARK is translated only directly after its WATERMARK clause"
	case in.Dedup.Within:
		t.note("DEDUP … WITHIN WATERMARK drops each row that follows one of its key within the delay")
		first = fmt.Sprintf("coalesce(lag(%[1]s) OVER (PARTITION BY %[2]s ORDER BY %[1]s, %[3]s) + %[4]s < (%[1]s), true)",
			in.Time, keys, order, in.Delay)
	}
	return fmt.Sprintf("(SELECT * EXCEPT (%s) FROM (SELECT *, %s AS _first FROM %s) WHERE _first)", helpers, first, from)
}
