// Package gtfs converts the rows of a table to a GTFS-Realtime feed for passenger apps.
//
// Each column is named after a field of a vehicle position in the specification, such as vehicle_id, trip_id, route_id,
// latitude or occupancy_status. A feed is always valid: values that the specification does not allow are left out and
// counted. The package does not know where the rows come from.
package gtfs

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/MobilityData/gtfs-realtime-bindings/golang/gtfs"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/internal/errcode"
	"signalbox/sinks/row"
)

// Feed is a GTFS-Realtime feed, with a summary of what was left out of it.
type Feed struct {
	message *gtfs.FeedMessage
	LeftOut int    // the number of values and rows that the specification does not allow
	Why     string // the reason for the first of them
}

// Binary encodes the feed as protobuf, which apps read.
func (f *Feed) Binary() ([]byte, error) { return proto.Marshal(f.message) }

// JSON encodes the feed as indented JSON, for people to read.
func (f *Feed) JSON() ([]byte, error) {
	return protojson.MarshalOptions{Multiline: true}.Marshal(f.message)
}

func (f *Feed) leaveOut(format string, args ...any) {
	f.LeftOut++
	if f.LeftOut == 1 {
		f.Why = fmt.Sprintf(format, args...)
	}
}

// field is the place of a column in a vehicle position.
type field struct {
	within protoreflect.FieldDescriptor // the nested message: trip, vehicle or position; nil for a top-level field
	protoreflect.FieldDescriptor
}

// fields returns the field of a vehicle position that each column of s is named after.
func fields(s *column.Schema) ([]field, error) {
	top := (&gtfs.VehiclePosition{}).ProtoReflect().Descriptor().Fields()
	known := map[string]field{}
	names := []string{}
	add := func(name string, f field) {
		if _, ok := known[name]; !ok && f.Cardinality() != protoreflect.Repeated && f.Kind() != protoreflect.MessageKind {
			known[name] = f
			names = append(names, name)
		}
	}

	// If a name occurs twice, the first field that is added keeps it.
	for _, part := range []protoreflect.Name{"vehicle", "trip", "position"} {
		within := top.ByName(part)
		inner := within.Message().Fields()
		for i := range inner.Len() {
			name := string(inner.Get(i).Name())
			if name == "id" || name == "label" {
				name = string(part) + "_" + name
			}
			add(name, field{within, inner.Get(i)})
		}
	}
	for i := range top.Len() {
		add(string(top.Get(i).Name()), field{nil, top.Get(i)})
	}
	known["time"] = known["timestamp"]

	out := make([]field, len(s.Fields))
	for i, f := range s.Fields {
		var ok bool
		if out[i], ok = known[strings.ToLower(f.Name)]; !ok {
			return nil, errcode.Errorf(errcode.Invalid,
				"gtfs-rt: column %s is no field of a vehicle position: use AS to name it like one of %s",
				f.Name, strings.Join(names, ", "))
		}
	}
	return out, nil
}

// VehiclePositions builds a feed from all rows. If a vehicle has several rows, the one with the latest timestamp is
// used.
func VehiclePositions(rows *column.Batch, now time.Time) (*Feed, error) {
	to, err := fields(rows.Schema)
	if err != nil {
		return nil, err
	}

	f := &Feed{message: &gtfs.FeedMessage{Header: &gtfs.FeedHeader{GtfsRealtimeVersion: new("2.0"),
		Incrementality: gtfs.FeedHeader_FULL_DATASET.Enum(), Timestamp: new(uint64(now.Unix()))}}}

	at := map[string]*gtfs.FeedEntity{}
	for i := range rows.Len {
		v := f.position(rows, i, to)
		id := cmp.Or(v.GetVehicle().GetId(), v.GetTrip().GetTripId())
		if id == "" {
			f.leaveOut("row %d has neither vehicle_id nor trip_id", i+1)
			continue
		}

		switch e := at[id]; {
		case e == nil:
			at[id] = &gtfs.FeedEntity{Id: new(id), Vehicle: v}
			f.message.Entity = append(f.message.Entity, at[id])
		case v.GetTimestamp() >= e.Vehicle.GetTimestamp():
			e.Vehicle = v
		}
	}

	for _, e := range f.message.Entity {
		f.checkTime(e.Vehicle)
	}
	return f, nil
}

// position converts row i to a vehicle position. to holds the field of each column.
func (f *Feed) position(rows *column.Batch, i int, to []field) *gtfs.VehiclePosition {
	v := &gtfs.VehiclePosition{}
	for c, place := range to {
		d := row.Cell(rows, c, i)
		t := rows.Schema.Fields[c].Type
		if d.Null {
			continue
		}

		value, err := valueOf(place, t, d)
		if err != nil {
			f.leaveOut("row %d: %s is %s: %v", i+1, rows.Schema.Fields[c].Name, text.Of(t, d), err)
			continue
		}

		m := v.ProtoReflect()
		if place.within != nil {
			m = m.Mutable(place.within).Message()
		}
		m.Set(place.FieldDescriptor, value)
	}

	if v.Position != nil && !hasFix(v.Position) {
		f.leaveOut("row %d has no position: latitude and longitude are missing, or both 0", i+1)
		v.Position = nil
	}
	return v
}

// hasFix reports whether p has both coordinates. Devices without a GPS fix report 0, 0.
func hasFix(p *gtfs.Position) bool {
	if p.Latitude == nil || p.Longitude == nil {
		return false
	}
	return *p.Latitude != 0 || *p.Longitude != 0
}

// ranges holds the minimum and maximum of the fields that are bounded.
var ranges = map[protoreflect.Name][2]float64{
	"latitude": {-90, 90}, "longitude": {-180, 180}, "bearing": {0, 360}, "direction_id": {0, 1},
	"speed": {0, math.MaxFloat32}, "odometer": {0, math.MaxFloat64},
}

// startTime may be past 24:00:00, for a trip that belongs to the day before.
var startTime = regexp.MustCompile(`^\d?\d:[0-5]\d:[0-5]\d$`)

// Bounds of a vehicle's timestamp, in seconds.
const (
	earliest = 1_104_537_600 // 2005: anything older is a clock that was never set
	maxAhead = 60
)

// checkTime leaves out an implausible timestamp. A timestamp that is slightly ahead is lowered to that of the feed's
// header, which no vehicle may exceed.
func (f *Feed) checkTime(v *gtfs.VehiclePosition) {
	switch at, now := v.GetTimestamp(), f.message.Header.GetTimestamp(); {
	case v.Timestamp == nil:
	case at < earliest || at > now+maxAhead:
		f.leaveOut("vehicle %s: timestamp is %d: it must be from 2005 to now", v.GetVehicle().GetId(), at)
		v.Timestamp = nil
	case at > now:
		v.Timestamp = &now
	}
}

// valueOf converts d, of type t, to a value for the field f. The error says what the field requires.
func valueOf(f field, t column.Type, d column.Datum) (v protoreflect.Value, err error) {
	s := text.Of(t, d)
	if t.Kind == column.Timestamp {
		s = strconv.FormatInt(d.I/1_000_000, 10)
	}

	switch f.Kind() {
	case protoreflect.StringKind:
		if f.Name() == "start_date" {
			s = strings.ReplaceAll(s, "-", "") // a DATE is 2026-12-24
			if _, err := time.Parse("20060102", s); err != nil {
				return v, fmt.Errorf("it must be a date, as 20261224")
			}
		}
		if f.Name() == "start_time" && !startTime.MatchString(s) {
			return v, fmt.Errorf("it must be a time of day, as 07:15:00")
		}
		return protoreflect.ValueOfString(strings.ToValidUTF8(s, "\uFFFD")), nil
	case protoreflect.EnumKind:
		name := strings.NewReplacer(" ", "_", "-", "_").Replace(strings.ToUpper(s))
		if e := f.Enum().Values().ByName(protoreflect.Name(name)); e != nil {
			return protoreflect.ValueOfEnum(e.Number()), nil
		}
		if n, err := strconv.ParseInt(s, 10, 32); err == nil && f.Enum().Values().ByNumber(protoreflect.EnumNumber(n)) != nil {
			return protoreflect.ValueOfEnum(protoreflect.EnumNumber(n)), nil
		}
		return v, fmt.Errorf("it must be one of the names in the specification, such as %s", f.Enum().Values().Get(0).Name())
	}

	// All other fields are numeric.
	n, err := strconv.ParseFloat(s, 64)
	switch limits, limited := ranges[f.Name()]; {
	case err != nil || math.IsNaN(n) || math.IsInf(n, 0):
		return v, fmt.Errorf("it must be a number")
	case limited && (n < limits[0] || n > limits[1]):
		return v, fmt.Errorf("it must be from %.3g to %.3g", limits[0], limits[1])
	}

	switch f.Kind() {
	case protoreflect.FloatKind:
		return protoreflect.ValueOfFloat32(float32(n)), nil
	case protoreflect.DoubleKind:
		return protoreflect.ValueOfFloat64(n), nil
	}

	whole := math.Round(n)
	if whole < 0 || whole > math.MaxUint32 {
		return v, fmt.Errorf("it must be from 0 to %d (a time in seconds)", uint32(math.MaxUint32))
	}
	if f.Kind() == protoreflect.Uint64Kind {
		return protoreflect.ValueOfUint64(uint64(whole)), nil
	}
	return protoreflect.ValueOfUint32(uint32(whole)), nil
}
