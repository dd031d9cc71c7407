package sparkjob

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestOnlyLargeUnreadStaticTablesAreLeftOut(t *testing.T) {
	var j Job
	err := j.Add(`CREATE STREAM m (time TIMESTAMP, id STRING);
		CREATE TABLE joined (id STRING); CREATE TABLE small (id STRING); CREATE TABLE large (id STRING);
		CREATE STREAMING TABLE t AS SELECT time, id FROM STREAM m JOIN joined USING (id)`)
	if err != nil {
		t.Fatal(err)
	}
	sizes := map[string]int{"joined": 2 * MaxUnreadBytes, "small": MaxUnreadBytes, "large": MaxUnreadBytes + 1}
	omitted, err := j.Embed(false, func(table string) (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader(strings.Repeat("\n", sizes[table]))), nil
	})
	if err != nil || fmt.Sprint(omitted) != "[large]" || len(j.Static) != 2 {
		t.Fatalf("left out %v and kept %d: %v", omitted, len(j.Static), err)
	}
	for _, s := range j.Static {
		if len(s.Rows) != sizes[s.Name] {
			t.Errorf("%s has %d of %d bytes", s.Name, len(s.Rows), sizes[s.Name])
		}
	}
}
