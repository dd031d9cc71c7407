package reduce

import (
	"bytes"
	"encoding/binary"
	"testing"
)

func TestReceiptsOutliveTheirSegments(t *testing.T) {
	g := newRig(t, 1, canSQL+windows("t", "10 seconds", ""))
	var given []byte
	for i := range uint64(100) {
		receipt := binary.LittleEndian.AppendUint64(nil, i)
		given = append(given, receipt...)
		g.append(&Entry{Receipts: receipt})
	}
	for range 300 {
		g.wait(1)
	}
	if first := g.journal.segments[0].first; first <= 101 {
		t.Fatalf("the journal still has entry %d", first)
	}

	g.powerCut(0)
	if want := given[len(given)-g.journal.receipts.Limit:]; !bytes.Equal(g.Receipts(), want) {
		t.Errorf("the receipts are %x, want %x", g.Receipts(), want)
	}
}
