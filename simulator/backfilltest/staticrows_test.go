package backfilltest

import (
	"slices"
	"strings"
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
		done, err := s.Forget(t.Context(), forgetting("bus", b3))
		if err != nil || !slices.Equal(done.Edited, edited) {
			t.Errorf("%s: %+v, %v", static, done, err)
		}
		sameRows(t, static, s.rows("x"), want)
	}
}

func TestRefreshAfterAColumnOfAFileHasChangedItsType(t *testing.T) {
	const zones = `
CREATE STREAMING TABLE zoned AS SELECT time, bus, zone FROM STREAM bus JOIN fares USING (bus);
CREATE STREAMING TABLE looked_up AS SELECT time, (SELECT max(zone) FROM fares) AS zone FROM STREAM bus`
	s := newSite(t, 1, "CREATE TABLE fares (bus STRING, zone BIGINT, cents BIGINT);"+fareTables(""))
	load := func(files ...catalog.File) {
		_, err := s.Apply(t.Context(), catalog.Request{Files: files})
		s.must(err)
		s.closeWindows() // a refresh sorts readings by time, so none may be older than its file
		s.run(10).closeWindows()
	}
	load(catalog.Text("fares.csv", "bus,zone,cents\nb1,1,5\n"))
	load(catalog.Text("fares.csv", "bus,zone,cents\nb1,1,7\n"))
	load(catalog.Text("fares.csv", "bus,zone,cents\nb1,1a,9\n"),
		catalog.Text("q.sql", "CREATE TABLE fares (bus STRING, zone STRING, cents BIGINT);"+zones))
	s.refreshChangesNothing("")

	for table, readsZone := range map[string]bool{"paid": false, "zoned": true, "looked_up": true} {
		done, err := s.Refresh(t.Context(), catalog.RefreshRequest{Table: table})
		s.must(err)
		if warning := done.Tables[0].Warning; strings.Contains(warning, "earlier rows of fares") != readsZone {
			t.Errorf("%s: the warning is %q", table, warning)
		}
	}
}
