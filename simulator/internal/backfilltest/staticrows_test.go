package backfilltest

import (
	"slices"
	"testing"

	"signalbox/core/catalog"
)

// A backfill joins all readings with the static rows that come with it, while history has the earlier ones.
func TestForgetKeepsRowsThatWereBackfilledWithNewStaticRows(t *testing.T) {
	for static, edited := range map[string][]string{"seats": {"x"}, "fresh": nil} {
		s := newSite(t, 1, "CREATE TABLE fresh (bus STRING, seats BIGINT)").run(60)
		query := "CREATE STREAMING TABLE x AS SELECT sum(s.seats) AS n FROM STREAM bus b JOIN " + static +
			" s ON b.bus = s.bus"
		files := []catalog.File{catalog.Text("q.sql", query), catalog.Text(static+".csv", "bus,seats\nb1,1000\n")}
		_, err := s.Apply(t.Context(), catalog.Request{Files: files})
		s.must(err)
		want := s.rows("x")
		s.restart(s.nodes[0])
		done, err := s.Forget(t.Context(), "bus", b3)
		if err != nil || !slices.Equal(done.Edited, edited) {
			t.Errorf("%s: %+v, %v", static, done, err)
		}
		sameRows(t, static, s.rows("x"), want)
	}
}
