package wire

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/engine/column"
)

// TestSharedDictInAnyOrder decodes frames whose values come in order, late, early, not at all and for the first time.
func TestSharedDictInAnyOrder(t *testing.T) {
	s := &column.Schema{Name: "bus", Time: -1, Fields: []column.Field{{Name: "bus", Type: column.Of(column.String)}}}
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 1))
		d := Decoder{}
		order := rng.Perm(120)
		for frame := range 60 {
			if rng.IntN(10) == 0 {
				rng.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
			}
			b := column.NewBatch(s, len(order))
			var want []string
			for _, v := range order {
				switch rng.IntN(12) {
				case 0: // missing
					continue
				case 1: // another
					v = rng.IntN(200)
				}
				want = append(want, fmt.Sprint("bus", v))
				b.AppendRow(column.Str(want[len(want)-1]))
			}
			got, err := d.Decode(mustEncode(t, b), DecodeOptions{})
			if err != nil {
				t.Fatalf("seed %d frame %d: %v", seed, frame, err)
			}
			for i := range want {
				if got.Cols[0].Str(i) != want[i] {
					t.Fatalf("seed %d frame %d row %d: %s, want %s", seed, frame, i, got.Cols[0].Str(i), want[i])
				}
			}
		}
	}
}

// The decoder follows a column that turns from repeating strings to unique ones and back, and rejects the same frames
// in both cases.
func TestDictIsSharedOnlyWhileStringsRepeat(t *testing.T) {
	s := &column.Schema{Name: "bus", Time: -1, Fields: []column.Field{{Name: "id", Type: column.Of(column.String)}}}
	d := Decoder{DictValues: 100}
	frameOf := func(first int) []byte {
		b := column.NewBatch(s, 10)
		for i := range 10 {
			b.AppendRow(column.Str(fmt.Sprintf("id%06d", first+i)))
		}
		return mustEncode(t, b)
	}
	var last *column.Dict
	isShared := func(first int) bool {
		got, err := d.Decode(frameOf(first), DecodeOptions{})
		if err != nil || got.Cols[0].Str(9) != fmt.Sprintf("id%06d", first+9) {
			t.Fatalf("frame from %d: %v, %v", first, got, err)
		}
		before := last
		last = got.Cols[0].Dict
		return last == before
	}
	for _, phase := range []struct {
		step, frames int
		shared       bool
	}{{0, 20, true}, {10, 30, false}, {0, 200, true}} {
		for i := range phase.frames {
			isShared(i * phase.step)
		}
		if got := isShared(phase.frames * phase.step); got != phase.shared {
			t.Errorf("%+v: shared is %t", phase, got)
		}
		for damage, want := range map[string]string{"id000000": "twice", "id00000\xff": "UTF-8"} {
			frame := bytes.Replace(frameOf(0), []byte("id000001"), []byte(damage), 1)
			body := frame[:len(frame)-4]
			frame = binary.LittleEndian.AppendUint32(body, crc32.Checksum(body, crcTable()))
			if _, err := d.Decode(frame, DecodeOptions{}); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%+v: %v, want %s", phase, err, want)
			}
		}
	}
}

// Nothing repeats in the first round of a fleet, but only text is taken to be unique so early.
func TestNamesOfALargeFleetStayShared(t *testing.T) {
	s := &column.Schema{Name: "bus", Time: -1, Fields: []column.Field{
		{Name: "bus", Type: column.Of(column.String)}, {Name: "note", Type: column.Of(column.String)}}}
	const buses, frameRows = 20_000, 1000
	d := Decoder{DictValues: 1 << 16}
	var names, notes []*column.Dict
	for first := 0; first < 2*buses; first += frameRows {
		b := column.NewBatch(s, frameRows)
		for i := first; i < first+frameRows; i++ {
			b.AppendRow(column.Str(fmt.Sprintf("%036d", i%buses)), column.Str(fmt.Sprintf("%0*d", 5+i%300, i)))
		}

		got, err := d.Decode(mustEncode(t, b), DecodeOptions{})
		if err != nil || !slices.Equal(got.Cols[1].Dict.Values[got.Cols[1].Codes[0]:], b.Cols[1].Dict.Values) {
			t.Fatalf("frame from %d has other notes: %v", first, err)
		}
		names = append(names, got.Cols[0].Dict)
		notes = append(notes, got.Cols[1].Dict)
	}

	if n := len(slices.Compact(names)); n != 1 {
		t.Errorf("the names have %d dictionaries", n)
	}
	if n := len(slices.Compact(notes)); n < 30 {
		t.Errorf("the notes have only %d dictionaries", n)
	}
}
