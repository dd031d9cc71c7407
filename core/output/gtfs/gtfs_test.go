package gtfs

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/MobilityData/gtfs-realtime-bindings/golang/gtfs"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"signalbox/engine/column"
)

func table(fields ...column.Field) *column.Batch {
	return column.NewBatch(&column.Schema{Name: "vehicle_positions", Fields: fields}, 1)
}

func col(name string, k column.Kind) column.Field {
	return column.Field{Name: name, Type: column.Of(k)}
}

// parse reads a feed with the official bindings, as apps do. They refuse one that lacks a required field.
func parse(t *testing.T, f *Feed) *gtfs.FeedMessage {
	t.Helper()
	b, err := f.Binary()
	if err != nil {
		t.Fatal(err)
	}
	var m gtfs.FeedMessage
	if err := proto.Unmarshal(b, &m); err != nil {
		t.Fatal(err)
	}
	return &m
}

var now = time.Unix(1_767_225_700, 0)

func TestEveryFieldHasItsPlace(t *testing.T) {
	rows := table(col("vehicle_id", column.String), col("license_plate", column.String), col("Trip_ID", column.String), col("route_id", column.BigInt), col("start_date", column.Date),
		col("latitude", column.Double), col("longitude", column.Double), col("bearing", column.Int), col("odometer", column.BigInt), col("time", column.Timestamp),
		col("current_status", column.String), col("occupancy_status", column.String), col("occupancy_percentage", column.Double))
	rows.AppendRow(column.Str("b1"), column.Str("ABC-1"), column.Str("t1"), column.I64(550), column.I64(20454), column.F64(60.17), column.F64(24.94), column.I64(90), column.I64(12345),
		column.I64(1_767_225_600_000_000), column.Str("stopped at"), column.Str("few_seats_available"), column.F64(79.6))
	f, err := VehiclePositions(rows, now)
	if err != nil || f.LeftOut != 0 {
		t.Fatal(f, err)
	}
	var want gtfs.FeedMessage
	if err := prototext.Unmarshal([]byte(`header {gtfs_realtime_version: "2.0" incrementality: FULL_DATASET timestamp: 1767225700}
entity {id: "b1" vehicle {trip {trip_id: "t1" route_id: "550" start_date: "20260101"} vehicle {id: "b1" license_plate: "ABC-1"}
position {latitude: 60.17 longitude: 24.94 bearing: 90 odometer: 12345} timestamp: 1767225600 current_status: STOPPED_AT occupancy_status: FEW_SEATS_AVAILABLE occupancy_percentage: 80}}`), &want); err != nil {
		t.Fatal(err)
	}
	if got := parse(t, f); !proto.Equal(got, &want) {
		t.Errorf("got %v\nwant %v", got, &want)
	}
}

func TestAColumnThatIsNoFieldIsNamed(t *testing.T) {
	_, err := VehiclePositions(table(col("vehicle_id", column.String), col("ocupancy_status", column.String)), now)
	if err == nil || !strings.Contains(err.Error(), "ocupancy_status") || !strings.Contains(err.Error(), " occupancy_status") {
		t.Error(err)
	}
}

func TestTheLatestRowOfAVehicleCounts(t *testing.T) {
	rows := table(col("vehicle_id", column.String), col("timestamp", column.BigInt), col("occupancy_percentage", column.Int))
	for _, r := range [][2]int64{{100, 1}, {300, 3}, {200, 2}} {
		rows.AppendRow(column.Str("b1"), column.I64(r[0]), column.I64(r[1]))
	}
	f, err := VehiclePositions(rows, now)
	if err != nil {
		t.Fatal(err)
	}
	if m := parse(t, f); len(m.Entity) != 1 || m.Entity[0].Vehicle.GetOccupancyPercentage() != 3 {
		t.Error(m)
	}
}

// Whatever devices say, the feed is valid, and what is not in it is counted.
func TestAFeedIsAlwaysValid(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	names := []string{"vehicle_id", "trip_id", "latitude", "longitude", "speed", "timestamp", "direction_id", "occupancy_status", "occupancy_percentage"}
	kinds := []column.Kind{column.String, column.BigInt, column.Double, column.Timestamp, column.Boolean}
	values := []column.Datum{column.NullDatum, {}, {I: -1, F: -1, S: "-1"}, {I: 1, F: 1.5, S: "1.5"}, {I: math.MaxInt64, F: math.NaN(), S: "\xff\x00"}, {I: 45, F: 45, S: "45"}, {F: math.Inf(1), S: "FULL"}}
	entities, leftOut := 0, 0
	for range 2000 {
		var fields []column.Field
		for _, name := range names {
			fields = append(fields, col(name, kinds[rng.IntN(len(kinds))]))
		}
		rows := table(fields...)
		for range 3 {
			var row []column.Datum
			for range fields {
				row = append(row, values[rng.IntN(len(values))])
			}
			rows.AppendRow(row...)
		}
		f, err := VehiclePositions(rows, now)
		if err != nil {
			t.Fatal(err)
		}
		ids := map[string]bool{}
		for _, e := range parse(t, f).Entity {
			if p := e.Vehicle.Position; ids[e.GetId()] || e.GetId() == "" || p != nil && (math.Abs(float64(p.GetLatitude())) > 90 || math.Abs(float64(p.GetLongitude())) > 180) {
				t.Fatalf("entity %v", e)
			}
			ids[e.GetId()] = true
			entities++
		}
		if leftOut += f.LeftOut; (f.LeftOut > 0) != (f.Why != "") {
			t.Fatalf("%d left out, because of %q", f.LeftOut, f.Why)
		}
	}
	if entities == 0 || leftOut == 0 {
		t.Errorf("%d entities, %d left out: this tests nothing", entities, leftOut)
	}
}

func TestValuesOutsideTheSpecificationAreLeftOut(t *testing.T) {
	for name, c := range map[string]struct{ valid, invalid string }{
		"bearing":      {"0 360", "-1 511"},
		"speed":        {"0 13.9", "-1 1e39"},
		"odometer":     {"0", "-1"},
		"direction_id": {"0 1", "2"},
		"start_time":   {"7:15:00 25:15:35", "07:15 07:61:00"},
		"start_date":   {"20261224 2026-12-24", "24.12.2026 20261324"},
		"timestamp":    {"1767225600 1767225710", "0 1767229300"},
	} {
		for leftOut, values := range []string{c.valid, c.invalid} {
			for value := range strings.FieldsSeq(values) {
				rows := table(col("vehicle_id", column.String), col("latitude", column.Int), col("longitude", column.Int), col(name, column.String))
				rows.AppendRow(column.Str("b1"), column.I64(60), column.I64(25), column.Str(value))
				f, err := VehiclePositions(rows, now)
				if err != nil {
					t.Fatal(err)
				}
				v := parse(t, f).Entity[0].Vehicle
				if f.LeftOut != leftOut || strings.Contains(v.String(), name) != (leftOut == 0) || v.GetTimestamp() > uint64(now.Unix()) {
					t.Errorf("%s %s: %d left out of %v", name, value, f.LeftOut, v)
				}
			}
		}
	}
}
