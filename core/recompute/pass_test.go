package recompute

import (
	"testing"

	"signalbox/engine"
	"signalbox/engine/ddl"
)

// The catalog lists a page whose function changes. That must not make a backfill think that the declarations changed.
func TestAPageThatOnlyCallsAFunctionIsNoOtherStep(t *testing.T) {
	e := engine.New(engine.DefaultOptions())
	planned := func(c ddl.Change) *engine.Plan {
		p, err := e.Plan(c)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	page := func(text string) ddl.Change {
		return ddl.Change{Documents: []ddl.Document{{Kind: ddl.KindPage, Name: "main", Text: text}}}
	}
	if err := planned(page("title: A")).Commit(); err != nil {
		t.Fatal(err)
	}

	listed := planned(ddl.Change{})
	listed.Step(ddl.KindPage, "main").Effect = ddl.Changed
	if !sameSteps(listed, planned(ddl.Change{})) {
		t.Error("the listed page counts")
	}
	if sameSteps(planned(page("title: B")), planned(ddl.Change{})) {
		t.Error("an edited page does not count")
	}
}
