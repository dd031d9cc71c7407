package api

import (
	"encoding/json"
	"net/http/httptest"
	"reflect"
	"testing"

	"signalbox/engine"
)

// TestTables: what a page needs to show any pipeline.
func TestTables(t *testing.T) {
	e := engine.New(engine.DefaultOptions())
	if err := e.Execute(`CREATE STREAM f (time TIMESTAMP, name STRING, t DOUBLE); CREATE TABLE s (name STRING);
CREATE STREAMING TABLE now OPTIONS (mode 'update') AS SELECT name, max_by(t, time) AS t FROM STREAM f GROUP BY name;
CREATE STREAMING TABLE total OPTIONS (mode 'update') AS SELECT count(*) AS n FROM STREAM f;
CREATE STREAMING TABLE warm AS SELECT f.time, f.name FROM STREAM f JOIN s ON f.name = s.name;
CREATE STREAMING TABLE hour AS SELECT window.start AS start, name, avg(t) AS t
FROM STREAM f WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY window(time, '1 hour'), name`); err != nil {
		t.Fatal(err)
	}
	w := httptest.NewRecorder()
	handler((&Server{Tables: e.Tables, State: asked{}}).newReader(engine.Restriction{}, nil).tables).ServeHTTP(w, nil)
	var got []Table
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil {
		t.Fatal(err)
	}
	type want struct {
		Name, Time       string
		Key, Reads       []string
		Single, Windowed bool
	}
	none := []string{}
	for i, x := range []want{
		{"f", "time", none, none, false, false}, {"s", "", none, none, false, false},
		{"now", "", []string{"name"}, []string{"f"}, false, false}, {"total", "", none, []string{"f"}, true, false},
		{"warm", "time", none, []string{"f", "s"}, false, false}, {"hour", "start", []string{"start", "name"}, []string{"f"}, false, true},
	} {
		if g := (want{got[i].Name, got[i].Time, got[i].Key, got[i].Reads, got[i].Single, got[i].Windowed}); !reflect.DeepEqual(g, x) {
			t.Errorf("%+v, want %+v", g, x)
		}
	}
}
