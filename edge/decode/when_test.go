package decode

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func registers(stream string, columns ...Column) Mapping {
	return Mapping{Topic: "plc/{plc}", Format: "json", Stream: stream, Time: Time{From: "received"},
		Columns: append(columns, Column{Name: "reg", From: "$.reg", Type: "BIGINT"}, Column{Name: "unit", From: "$.unit"})}
}

func register(name, number, unit string) Column {
	return Column{Name: name, From: "$.v", Type: "DOUBLE", When: map[string]string{"reg": number, "unit": unit}}
}

// A name is new unless some mapping of the topic has a column for it. One with required takes only its own.
func TestNamesWithoutAColumn(t *testing.T) {
	added := register("flow", "2", "")
	added.Required = true
	d, err := New([]Mapping{registers("old", register("power", "1", "W")), registers("more", added)})
	if err != nil {
		t.Fatal(err)
	}
	send := func(payload string) {
		if _, refused := d.Decode(Message{Topic: "plc/a", Payload: []byte(payload), Received: 1}); refused > 0 {
			t.Fatalf("%s is refused", payload)
		}
	}
	for _, payload := range []string{`{"reg":1,"unit":"W","v":410}`, `{"reg":1,"unit":"kW","v":0.42}`, `{"reg":2,"v":7}`, `{"reg":1,"unit":"kW","v":0.43}`} {
		send(payload)
	}
	rows := d.Take()
	if old, more := rows[0], rows[1]; old.Len != 4 || old.Cols[1].Datum(0).F != 410 || !old.Cols[1].IsNull(1) || !old.Cols[1].IsNull(2) || more.Len != 1 || more.Cols[1].Datum(0).F != 7 {
		t.Errorf("%+v\n%+v", old.Cols[1], more.Cols[1])
	}
	if have := d.NewNames(); !slices.Equal(have, []NewName{{"reg/unit", "1/kW", "plc/a"}}) {
		t.Errorf("new are %v", have)
	}
	for n := range maxNewNames + 5 {
		send(fmt.Sprintf(`{"reg":%d,"v":1}`, 100+n))
	}
	if faults := d.Faults(0); len(d.NewNames()) != maxNewNames || faults[0].Reason != NoColumn || faults[0].Count != maxNewNames+7 {
		t.Errorf("%d names, %+v", len(d.NewNames()), faults)
	}
}

func TestWhenAsksForANameColumn(t *testing.T) {
	for _, name := range []string{"rge", "Reg", "time", "power", "v"} {
		_, err := New([]Mapping{registers("s", Column{Name: "v", From: "$.v", Type: "DOUBLE"}, Column{Name: "power", From: "$.v", When: map[string]string{name: "1"}})})
		if err == nil || !strings.Contains(err.Error(), "column power: when refers to "+name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestPartOfALevel(t *testing.T) {
	d, err := New([]Mapping{registers("s", Column{Name: "hall", From: "part({plc}, '*@{}')"})})
	if err != nil {
		t.Fatal(err)
	}
	for _, topic := range []string{"plc/a@north", "plc/b"} {
		d.Decode(Message{Topic: topic, Payload: []byte(`{"reg":1,"unit":"W"}`), Received: 1})
	}
	if hall, faults := d.Take()[0].Cols[1], d.Faults(0); hall.Str(0) != "north" || !hall.IsNull(1) || len(faults) != 1 || !strings.Contains(faults[0].Detail, `does not fit "b"`) {
		t.Errorf("%+v %+v", hall, faults)
	}
}
