package engine

import (
	"strings"

	"github.com/zeebo/xxh3"

	"signalbox/engine/alert"
	"signalbox/engine/ddl"
	"signalbox/engine/stream"
)

// SetRules replaces all rules, as a test wants them.
func (e *Engine) SetRules(rules []alert.Rule) error {
	var drops strings.Builder
	for _, r := range e.Rules() {
		drops.WriteString("DROP ALERT `" + r.Group + "/" + r.Name + "`;")
	}
	return e.commit(ddl.Change{SQL: []ddl.File{{Text: drops.String()}}, Rules: []ddl.File{{Text: string(alert.Format(rules))}}})
}

// StateHash is equal for engines that applied the same entries.
func (e *Engine) StateHash() (uint64, error) {
	s, err := e.Snapshot()
	if err != nil {
		return 0, err
	}
	h := xxh3.New()
	err = s.Write(h)
	return h.Sum64(), err
}

// ForgetSources forgets what each source of each query has seen; the watermarks stay. It is what a restart does to a query of Spark; a
// restored snapshot of ours forgets nothing.
func (e *Engine) ForgetSources() {
	for _, r := range e.cat.list {
		if r.pipe != nil {
			r.pipe.ForgetSources()
		}
	}
}

// Work returns the counts of a streaming table's pipeline.
func (e *Engine) Work(table string) stream.Work { return e.cat.find(table).pipe.Work() }
