package importer

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/sinks/parquet"
	"signalbox/sinks/row"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestSorterIsStableAcrossRuns(t *testing.T) {
	file, err := tempFile(t.TempDir())
	must(t, err)
	defer file.Close()
	s, rng, byTime := sorter{file: file, limit: 500}, rand.New(rand.NewPCG(1, 2)), make([][]string, 50)
	for i := range 5000 {
		at := rng.IntN(len(byTime))
		byTime[at] = append(byTime[at], fmt.Sprint(i))
		must(t, s.add(int64(at), fmt.Append(nil, i)))
	}
	var got []string
	must(t, s.each(func(records [][]byte) error {
		got = append(got, fmt.Sprintf("%s", records))
		return nil
	}))
	if fmt.Sprint(got) != fmt.Sprint(byTime) {
		t.Errorf("%v\nwant %v", got, byTime)
	}
}

func TestParquetOfEveryTypeReadsBack(t *testing.T) {
	rows, err := engine.New(engine.DefaultOptions()).Query(`SELECT timestamp_micros(id) AS time, id = 1 AS _flag, -3Y AS tiny,
		1.5F AS f, -12.345 AS dec, DATE '1960-01-02' AS d, X'00ff' AS bin, INTERVAL 90 MINUTES AS span,
		if(id = 0, NULL, slice(array(array(1, NULL), array(), NULL), 1, CAST(id AS INT) - 1)) AS nested,
		map('a', named_struct('x', id, 'y', nullif(id, 2)), 'b', NULL) AS m FROM range(5)`)
	must(t, err)
	rows.Schema.Time = 0
	file, err := tempFile(t.TempDir())
	must(t, err)
	defer file.Close()
	w := parquet.New(file, rows.Schema, row.Names(rows.Schema))
	must(t, w.Write(rows, nil))
	must(t, w.Close())
	var got, want []string
	_, err = new(assembler).read(file, rows.Schema, func(_ int64, row []column.Datum, bad error) error {
		got = append(got, text.RowJSON(rows.Schema, row))
		return bad
	})
	for i := range rows.Len {
		want = append(want, text.RowJSON(rows.Schema, rows.Row(i)))
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%v\n%v\nwant %v", err, got, want)
	}
}
