package postgres

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"signalbox/sinks/row"
)

// The comment of a column records the type that Signalbox gave it. That tells a change by the table's owner, which
// the sink accepts, from a changed declaration, which needs a new table.
const typeComment = "signalbox: "

// assignable lists the other types that take the values of one of ours.
var assignable = map[string][]string{
	"bigint":           {"smallint", "integer", "numeric", "double precision", "real"},
	"integer":          {"smallint", "bigint", "numeric"},
	"real":             {"double precision", "numeric"},
	"double precision": {"real", "numeric"},
	"numeric":          {"real", "double precision"},
	"text":             {"character varying", "character", "citext"},
	"json":             {"jsonb"},
}

var typeModifier = regexp.MustCompile(`\([\d,-]+\)`)

// ownerChanged reports whether a column has been altered to a type that still takes the declared one.
func ownerChanged(have, want, comment string) bool {
	base := typeModifier.ReplaceAllString(have, "")
	if base != want && !slices.Contains(assignable[want], base) {
		return false
	}
	if created, recorded := strings.CutPrefix(comment, typeComment); recorded {
		return created == want
	}
	// Older tables have no record. Accept what Signalbox never creates, and what loses no digit.
	return have == "numeric" || !slices.Contains(slices.Collect(maps.Values(types)), have)
}

// ignoreOwnerChanges gives such columns their declared types.
func (t *table) ignoreOwnerChanges(want *table) {
	for i, c := range t.columns {
		at := slices.IndexFunc(want.columns, func(w row.Column) bool { return w.Name == c.Name })
		if at >= 0 && c.Type != want.columns[at].Type && ownerChanged(c.Type, want.columns[at].Type, t.comments[i]) {
			t.columns[i].Type = want.columns[at].Type
		}
	}
}

// define runs a statement that creates columns, and records their types.
func (s *Sink) define(ctx context.Context, tx pgx.Tx, statement, table string, columns ...row.Column) error {
	if err := alter(ctx, tx, statement); err != nil {
		return err
	}
	var comments strings.Builder
	for _, c := range columns {
		fmt.Fprintf(&comments, "COMMENT ON COLUMN %s.%s IS '%s';", s.qualified(table), quote(c.Name), typeComment+c.Type)
	}
	return alter(ctx, tx, comments.String())
}
