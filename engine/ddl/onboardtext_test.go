package ddl

import "testing"

func TestOlderAgentsAcceptACompressedTable(t *testing.T) {
	plan := func(level int, text string) *Plan {
		t.Helper()
		s := &State{Catalog: &Catalog{}, Level: &level}
		p, err := s.Plan(Change{SQL: []File{{Text: "CREATE STREAM m (time TIMESTAMP);" + text}}})
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	const text = "CREATE STREAMING TABLE t OPTIONS (compress_after '1 hour', state_ttl '1 day') AS SELECT * FROM STREAM m"
	onCore := plan(4, text).Next.Find("t")
	if onBoard := plan(3, onCore.OnBoardText()).Next.Find("t"); onBoard.Options.StateTTL != onCore.Options.StateTTL {
		t.Errorf("options were lost: %s", onBoard.Text)
	}
}
