package wire

import (
	"net/http"
	"net/url"
	"strings"
)

// Reduce is the setting with which an agent sends the results of SQL instead of its samples.
type Reduce struct {
	SQL         string   `yaml:"sql" help:"streams that stay on the agent, and streaming tables that it sends instead"`
	Send        []string `yaml:"send" help:"the tables and raw streams to send; empty = all tables"`
	MemoryBytes int64    `yaml:"memory_bytes" help:"state per sent table, beyond which the SQL is suspended; 0 = 8 MiB"`
	Late        string   `yaml:"late" json:",omitempty" help:"keep sends further rows for late samples, and drop reports them as lost; empty = keep if the core merges such rows"`
}

// Reduction is the state of the SQL on an agent. It is sent on each new connection and when it changes, and the core
// replicates it with the next heartbeat.
type Reduction struct {
	Late, Failed, Dropped uint64 // samples, since the data directory was created
	Waiting               uint64 // samples, while the SQL cannot run
	Holds                 []Hold
}

// Hold is how far the rows and the frontier of a stream lag behind the agent's samples by design. For example, a window
// holds its samples until it closes.
type Hold struct {
	Stream string
	Micros int64
}

func (*Reduction) kind() byte { return kindReduction }

// Fields implements Record.
func (m *Reduction) Fields(f *Fields) {
	Uint(f, &m.Late, &m.Failed, &m.Dropped, &m.Waiting)
	List(f, &m.Holds, MaxFrontiers, "holds", func(h *Hold) {
		f.Text(&h.Stream, MaxNameBytes, "stream")
		f.Int(&h.Micros)
	})
}

// maxHold bounds a Hold, in µs.
const maxHold = 366 * 86400 * 1_000_000

// A stream may have further Holds, which are named by the stream and one of these suffixes. Cores before feature level
// 7 store and ignore them.
const (
	// HoldBound is the part of the hold that follows from the text of the SQL. The frontier lags by no more than that,
	// so older rows, such as the row of a long session, arrive as late readings.
	HoldBound = "$bound"
	// HoldOpen is present while the SQL holds samples. Their rows may have times up to that far in the future.
	HoldOpen = "$open"
)

// HoldOf returns the Hold of a stream in µs, or 0. m may be nil.
func (m *Reduction) HoldOf(stream string) int64 {
	micros, _ := m.FindHold(stream, "")
	return micros
}

// FindHold returns the Hold that is named by a stream and a suffix, which may be empty. m may be nil.
func (m *Reduction) FindHold(stream, suffix string) (micros int64, found bool) {
	if m == nil {
		return 0, false
	}
	for _, h := range m.Holds {
		if name, ok := strings.CutSuffix(h.Stream, suffix); ok && strings.EqualFold(name, stream) {
			return max(0, min(h.Micros, maxHold)), true
		}
	}
	return 0, false
}

// AcceptReduction announces in the core's handshake that it accepts the message Reduction. Call it after
// Features.AddTo.
func AcceptReduction(h http.Header) { h.Set(featuresHeader, h.Get(featuresHeader)+"&reduction=1") }

// AcceptsReduction reports whether the core has called AcceptReduction.
func AcceptsReduction(h http.Header) bool {
	v, _ := url.ParseQuery(h.Get(featuresHeader))
	return v.Get("reduction") == "1"
}

// OpenWindows is the hint of an agent that signs off while its SQL holds samples.
const OpenWindows = "open windows of reduce follow after its next start"
