package fsm

import (
	"signalbox/edge/wire"
	"signalbox/internal/errcode"
)

// Verdict is what became of an item. Append, never renumber.
type Verdict byte

// The verdicts.
const (
	Applied   Verdict = iota + 1
	Duplicate         // the batch was applied before; it is acknowledged, but not applied again
	Gap               // an earlier batch is missing; Result.Seq is the expected sequence number
	Conflict          // the sequence number was applied with other content, or is too old to compare
	Fenced            // the item is from an epoch or session that is not the current one
	Rejected          // the batch is set aside as a whole, but acknowledged, and the cursor advances
	Refused           // nothing changed; Result.Reason says why
	Outdated          // the item was planned on other declarations; nothing changed
)

var verdictNames = [...]string{"", "applied", "duplicate", "gap", "conflict", "fenced", "rejected", "refused", "outdated"}

func (v Verdict) String() string {
	if int(v) < len(verdictNames) {
		return verdictNames[v]
	}
	return "unknown"
}

// Result answers one item.
type Result struct {
	Verdict Verdict
	Index   uint64 // the index of the entry
	Epoch   uint64
	Seq     uint64 // the highest applied sequence number; with Gap, the expected one
	Reason  string
	// Code classifies a refusal. Both "" and Internal mean invalid input, because some nodes send no code.
	Code    errcode.Code
	Welcome *wire.Welcome // answers an ItemGrant
}
