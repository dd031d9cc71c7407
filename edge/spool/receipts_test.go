package spool

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"strings"
	"testing"
)

// After each record the power is cut. Segments are freed on the way, so checkpoints have to carry the receipts on.
func TestReceiptsComeWithTheirReadings(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	fs := newMemFS()
	s := open(t, fs, small())
	setEpoch(t, s, 1, 0, nil)

	var given []byte
	for i := range uint64(200) {
		receipt := binary.LittleEndian.AppendUint64(nil, i)
		given = append(given, receipt...)

		var err error
		done := make(chan error, 1)
		switch state := s.State(); i % 3 {
		case 0:
			b := &Sealed{Epoch: 1, Seq: state.NextSeq, Body: []byte("body"), Readings: 1, Receipts: receipt}
			err = s.Seal(b, 1, func(err error) { done <- err })
		case 1:
			d := reading(strings.Repeat("x", 100))
			d.Receipts = receipt
			err = s.Append(d, func(_ uint64, err error) { done <- err })
		default:
			done <- <-s.AddReceipts(receipt)
		}
		if err != nil || <-done != nil {
			t.Fatalf("record %d is not stored: %v", i, err)
		}

		again := open(t, fs.Crash(r), small())
		if want := given[max(0, len(given)-s.ReceiptLimit()):]; !bytes.Equal(again.Receipts(), want) {
			t.Fatalf("after record %d: %x, want %x", i, again.Receipts(), want)
		}
		if ps := again.Positions(); len(ps) > 0 {
			t.Fatalf("the receipts show as positions: %v", ps)
		}
		again.Close()

		unsealed, err := s.ReadBacklog(s.NextNumber(), 100, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range unsealed {
			seal(t, s, "sealed", d.Number)
		}
		s.Acked(1, s.State().NextSeq-1)
	}
}
