package fsm

import (
	"strings"

	"signalbox/edge/wire"
	"signalbox/engine/column"
)

// Action is what somebody does with an item. Once the item is applied the table $audit shows it: nothing in it may be secret.
type Action struct {
	By, Role string
	Do       string // apply, retire, …
	What     string // to what
	Detail   string
}

// maxAudit is how many actions $audit keeps; of more the oldest is forgotten.
const maxAudit = 10_000

// audited is an action that was applied.
type audited struct {
	Action
	at int64 // tick time, µs
}

// Fields implements wire.Record.
func (a *Action) Fields(f *wire.Fields) {
	f.String(&a.By, &a.Role, &a.Do, &a.What, &a.Detail)
}

// short is the action as it is kept.
func (a *Action) short() *Action {
	text := func(s string) string { return strings.ToValidUTF8(clip(s), "") }
	return &Action{text(a.By), text(a.Role), text(a.Do), text(a.What), text(a.Detail)}
}

func (s *state) audit(a *Action) {
	if len(s.audited) == maxAudit {
		s.audited = s.audited[1:] // not moved: a view may read them
	}
	s.audited = append(s.audited, audited{*a, s.tick})
}

// Fields implements wire.Record.
func (a *audited) Fields(f *wire.Fields) {
	f.Int(&a.at)
	a.Action.Fields(f)
}

func (v *statusView) auditRows(b *column.Batch) {
	for _, a := range v.audited {
		b.AppendRow(column.I64(a.at), column.Str(a.By), column.Str(a.Role), column.Str(a.Do), column.Str(a.What), column.Str(a.Detail))
	}
}
