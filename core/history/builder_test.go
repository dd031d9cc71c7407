package history

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"signalbox/deploy/dev/sample"
	"signalbox/deploy/dev/suite"
	"signalbox/engine"
	"signalbox/engine/column"
)

func TestAppendingBlocksEqualsAppendingTheirEntries(t *testing.T) {
	contents := func(b *builder) []string {
		e, err := b.columnar(func(string) []string { return nil }, 0)
		must(t, err)
		v, err := e.view(&Ask{}, nil)
		must(t, err)
		return append(entries(t, v, Ask{}), fmt.Sprint(b.streams, b.bytes, len(v.at(0).memory.groups)))
	}
	for seed := range sample.Count(t, uint64(20)) {
		l, rng := newLog(seed), rand.New(rand.NewPCG(seed, 1))
		fast, slow, after := newBuilder(0), newBuilder(0), uint64(0)
		for range 4 {
			b := newBlock()
			b.after = after
			for range 30 {
				in, frames := l.next(t, func() int { return 1 + rng.IntN(3) + packRows*(rng.IntN(20)/19) })
				if len(in.Batches) > 0 && rng.IntN(4) == 0 { // a second group with an equal schema
					in.Batches[0].Rows.Schema = new(*in.Batches[0].Rows.Schema)
				}
				b.add(in, frames)
			}
			after = b.last()
			e, err := b.encoded()
			must(t, err)
			must(t, fast.take(e, e.head.covers(), nil))
			v, err := e.view(&Ask{}, nil)
			must(t, err)
			must(t, slow.appendEntries(v, e.head.covers()))
		}
		same(t, fmt.Sprint("seed ", seed), contents(fast), contents(slow))
	}
}

// A block of 100,000 devices, each with two readings that have a message ID.
func TestStringsThatRarelyRepeatHaveCodesThatCompress(t *testing.T) {
	suite.Slow(t)
	const devices, rounds = 100_000, 2
	schema := &column.Schema{Name: "meter", Time: 0, Fields: []column.Field{
		{Name: "time", Type: column.Of(column.Timestamp)},
		{Name: "device", Type: column.Of(column.String)},
		{Name: "message", Type: column.Of(column.String)},
	}}
	rng, b := rand.New(rand.NewPCG(1, 1)), newBlock()
	for round := range rounds {
		rows := column.NewBatch(schema, devices)
		for _, n := range rng.Perm(devices) {
			rows.AppendRow(column.I64(int64(round)), column.Str(fmt.Sprint("m", n)), column.Str(fmt.Sprint(rng.Uint64())))
		}
		in := &engine.Input{Index: uint64(round + 1), Batches: []engine.StreamBatch{{Stream: "meter", Rows: rows}}}
		b.add(in, [][]byte{nil})
	}
	e, err := b.columnar(func(string) []string { return []string{"device"} }, 0)
	must(t, err)
	c, data, err := openColumnar(bytes.NewReader(e.body), &e.head)
	must(t, err)
	stored := &c.sorted[0]
	for i := 1; i < len(schema.Fields); i++ {
		if bits := 8 * stored.columns[i].pages.size / stored.rows; bits > 1 {
			t.Errorf("the codes of %s take %d bits each", schema.Fields[i].Name, bits)
		}
	}
	var device columnReader
	must(t, device.open(data, stored, 1))
	if d := device.page.Dict; d.Len() != devices+1 || !slices.IsSorted(d.Values) || stored.ends != rounds*devices {
		t.Errorf("%d devices in the dictionary, and %d first and newest readings", d.Len()-1, stored.ends)
	}
}

// Each bus passes the stops of its route, whose names differ in their last digits.
func TestSimilarStringsThatRepeatHaveCodesThatCompress(t *testing.T) {
	const buses, rounds = 100, 200
	schema := &column.Schema{Name: "bus", Time: 0, Fields: []column.Field{
		{Name: "time", Type: column.Of(column.Timestamp)},
		{Name: "bus", Type: column.Of(column.BigInt)},
		{Name: "stop", Type: column.Of(column.String)},
	}}
	rows, b := column.NewBatch(schema, buses*rounds), newBlock()
	for i := range buses * rounds {
		bus, round := i%buses, i/buses
		stop := fmt.Sprintf("route %d, stop %03d", bus%10, bus*7+round)
		rows.AppendRow(column.I64(int64(round)), column.I64(int64(bus)), column.Str(stop))
	}
	b.add(&engine.Input{Index: 1, Batches: []engine.StreamBatch{{Stream: "bus", Rows: rows}}}, [][]byte{nil})
	e, err := b.columnar(func(string) []string { return []string{"bus"} }, 0)
	must(t, err)
	c, data, err := openColumnar(bytes.NewReader(e.body), &e.head)
	must(t, err)
	var stop columnReader
	must(t, stop.open(data, &c.sorted[0], 2))
	if !slices.IsSorted(stop.page.Dict.Values) {
		t.Errorf("the stops are not sorted, and their codes take %d bytes", stop.stored.pages.size)
	}
}

// With more schemas than a decoder keeps, each batch is a group of its own in a row block.
func TestCompactionKeepsNoGroupForEachSmallBatch(t *testing.T) {
	l, b := newLog(1), newBlock()
	for range 100 {
		in, frames := l.next(t, func() int { return 1 })
		for i := range in.Batches {
			in.Batches[i].Rows.Schema = new(*in.Batches[i].Rows.Schema)
		}
		b.add(in, frames)
	}
	e, err := b.encoded()
	must(t, err)
	compacted := newBuilder(0)
	must(t, compacted.take(e, e.head.covers(), nil))
	if len(b.groups) < 100 || len(compacted.groups) != 2 {
		t.Errorf("%d groups of two schemas become %d", len(b.groups), len(compacted.groups))
	}
}
