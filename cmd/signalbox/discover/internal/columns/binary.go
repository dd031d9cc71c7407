package columns

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/decode/frames"
)

// addFrameColumns adds columns for the values in binary frames of a known format, which gateways forward as encoded
// strings.
func (dr *drafter) addFrameColumns(t *model.Draft) {
	if len(t.Columns) > vocab.MaxColumns-payload.MaxPositions ||
		slices.ContainsFunc(t.Columns, func(c model.Column) bool {
			return vocab.DecodedIn.MatchString(c.From) || c.Name == "temperature"
		}) || vocab.DecodedIn.MatchString(t.Rows) {
		// The gateway decodes the frames itself, or there is no room for more columns.
		return
	}

	for i, c := range t.Columns {
		coding := traits.ByteEncoding(&c)
		if coding == "" || c.AsJSON || !strings.ContainsAny(c.From[:1], "$@") {
			continue
		}
		format, found := dr.chooseFrameFormat(t.Stream, &c, coding)
		if format == nil {
			continue
		}

		if at := slices.IndexFunc(c.Stats.Times, func(m payload.TimedValue) bool {
			_, err := decodeFrame(m.Text, coding, format)
			return err != nil
		}); at >= 0 {
			dr.Note(model.UndecodedBytes, t.Stream, "stream `%s`: field `%s` is decoded as %s, but some messages do "+
				"not match that format (e.g. %s). If other kinds of devices send these, their values are missing or "+
				"wrong. In that case, give each kind its own mapping in edge.yaml, selected by a `where` filter",
				t.Stream, c.Name, format.Product, prose.Clean(c.Stats.Times[at].Text, 24))
		} else if format.Name != "ble" {
			// A BLE frame identifies its manufacturer, so only other formats can match by coincidence.
			dr.Note(model.UndecodedBytes, t.Stream, "stream `%s`: the bytes of field `%s` match the format of %s, and "+
				"are decoded into %s. The match may be a coincidence. If this is another kind of device, remove "+
				"these columns from edge.yaml", t.Stream,
				c.Name, format.Product, traits.ColumnList(found))
		}

		t.Columns[i].Split = true
		t.Product = format.Product
		for _, n := range found {
			n.From = fmt.Sprintf("%s(%s, %s.%s)", coding, c.From, format.Name, n.Name)
			for slices.ContainsFunc(t.Columns, func(o model.Column) bool { return o.Name == n.Name }) {
				n.Name = "sensor_" + n.Name
			}
			t.Columns = append(t.Columns, n)
		}
	}
}

// chooseFrameFormat returns the frame format of a column and the values in it, or nil. If several formats fit, it takes
// the first and reports the ambiguity.
func (dr *drafter) chooseFrameFormat(stream string, c *model.Column, coding string) (*frames.Format, []model.Column) {
	var names []string
	found := map[string][]model.Column{}
	for _, f := range frames.Formats {
		found[f.Name] = frameColumns(c.Stats.Times, coding, &f)
		if found[f.Name] != nil {
			names = append(names, f.Name)
		}
	}
	if len(names) == 0 {
		return nil, nil
	}

	name := names[0]
	subject := stream + "." + c.Name
	if chosen := dr.Formats[subject]; found[chosen] != nil {
		name = chosen
	} else if len(names) > 1 {
		dr.Note(model.UndecodedBytes, stream, "the bytes of field `%s` (e.g. %s) fit several formats (%s), and are "+
			"decoded with the first one listed. To choose another, use %s", c.Name, prose.Clean(c.Stats.First(), 24),
			strings.Join(names, ", "),
			model.Override{Flag: "--decode", Value: subject + "=" + names[1]})
	}

	return &frames.Formats[slices.IndexFunc(frames.Formats, func(f frames.Format) bool { return f.Name == name })],
		found[name]
}

func decodeFrame(text, coding string, f *frames.Format) ([]frames.Value, error) {
	frame, err := decode.Bytes(coding, text)
	if err != nil {
		return nil, err
	}
	return f.Read(frame)
}

// frameColumns decodes strings as frames of one format, and returns a column per value, or nil if the format does not
// fit. Bytes can fit a format by chance, so most frames must decode completely, none may hold an impossible value, and
// one must hold several values.
func frameColumns(texts []payload.TimedValue, coding string, f *frames.Format) (out []model.Column) {
	unread := 0
	most := 0
	for _, m := range texts {
		list, err := decodeFrame(m.Text, coding, f)
		if err != nil {
			unread++
			continue
		}

		most = max(most, len(list))
		for _, v := range list {
			if isImpossible(v) {
				return nil
			}

			at := slices.IndexFunc(out, func(c model.Column) bool { return c.Name == v.Name })
			if at < 0 {
				at = len(out)
				out = append(out, model.Column{Name: v.Name, Type: "DOUBLE", Stats: &payload.Stats{},
					DisplayUnit: v.Unit, Scaled: true})
			}
			out[at].Stats.Add(decode.Value{Kind: decode.Word, Text: prose.Number(v.Number)}, m.Received)
		}
	}

	fits := unread*4 <= len(texts) && most > 1 && len(out) <= payload.MaxPositions
	if !fits || !slices.ContainsFunc(out, func(c model.Column) bool { return c.DisplayUnit != "" }) {
		return nil
	}
	return out
}

func isImpossible(v frames.Value) bool {
	const minBatteryVolts, maxBatteryVolts = 1.5, 4.5
	if usual, ok := sensorRanges[v.Unit]; ok && (v.Number < usual[0] || v.Number > usual[1]) {
		return true
	}
	return v.Name == "battery_voltage" && (v.Number < minBatteryVolts || v.Number > maxBatteryVolts)
}

// sensorRanges are the measuring ranges of wireless sensors, by unit.
var sensorRanges = map[string][2]float64{"°C": {-90, 130}, "%": {0, 110}, "hPa": {300, 1200}, "ppm": {0, 20000},
	"°": {-180, 360}}
