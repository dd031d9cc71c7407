package static

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
)

const triangle = `{"type": "Polygon", "coordinates": [[[24, 60, 5], [25, 60, 5], [25, 61.5, 5], [24, 60, 5]]]}`

func collection(members string, geometries ...string) string {
	var features []string
	for i, g := range geometries {
		features = append(features,
			fmt.Sprintf(`{"type": "Feature", "id": %d, "properties": {"Name": "z"}, "geometry": %s}`, i+1, g))
	}
	return `{"features": [` + "\n" + strings.Join(features, ",\n") + `], ` + members + `"type": "FeatureCollection"}`
}

func crs(name string) string {
	return `"crs": {"type": "name", "properties": {"name": "` + name + `"}}, `
}

// readGeo returns the rows and notes of a file, or the error. The columns are strings.
func readGeo(file, columns string, o Options) string {
	schema := &column.Schema{Name: "zone", Time: -1}
	for name := range strings.FieldsSeq(columns) {
		schema.Fields = append(schema.Fields, column.Field{Name: name, Type: column.Of(column.String)})
	}
	t, err := Read(Text(file), schema, o)
	if err != nil {
		return err.Error()
	}
	var out []string
	for i := range t.Len {
		out = append(out, text.RowJSON(schema, t.Row(i)))
	}
	return strings.Join(append(out, t.Notes...), "\n")
}

func TestGeoJSON(t *testing.T) {
	const wkt = `"POLYGON((24 60, 25 60, 25 61.5, 24 60))"`
	polygon := func(rings string) string { return `{"type": "Polygon", "coordinates": [` + rings + `]}` }
	for _, c := range []struct{ file, columns, want string }{
		{collection("", triangle), "id name shape", `{"id":"1","name":"z","shape":` + wkt + `}`},
		{collection(crs("urn:ogc:def:crs:OGC:1.3:CRS84"), triangle), "name geometry", wkt},
		{collection(crs("urn:ogc:def:crs:EPSG::4326"), triangle), "name area", "the geometry is in the column area"},
		{collection("", triangle), "name", "the geometry is left out"},
		{collection("", triangle), "nme shape", "did you mean nme?"},
		{collection("", "null", polygon("")), "name shape", `{"name":"z"}` + "\n" + `{"name":"z"}`},
		{collection("", `{"type": "Point", "coordinates": [1e-7, 2]}`), "name shape", "POINT(0.0000001 2)"},
		{collection("", `{"type": "LineString", "coordinates": [[1, 2], [3, 4]]}`), "shape", "LINESTRING(1 2, 3 4)"},
		{collection("", `{"type": "MultiPolygon",
			"coordinates": [[[[0,0],[9,0],[0,9],[0,0]], [[1,1],[2,1],[1,2],[1,1]]]]}`),
			"shape", "MULTIPOLYGON(((0 0, 9 0, 0 9, 0 0), (1 1, 2 1, 1 2, 1 1)))"},
		{collection("", strings.Split(strings.Repeat(triangle+"|", 900)+"null", "|")...), "id shape", `"id":"901"`},
		{`{"type": "FeatureCollection", "features": []}`, "type features", `"features":"[]"`},

		{collection(crs("urn:ogc:def:crs:EPSG::3067"), triangle), "shape", `system is "urn:ogc:def:crs:EPSG::3067"`},
		{collection(`"crs": {"type": "EPSG", "properties": {"code": 3857}}, `, triangle), "shape", "EPSG:3857"},
		{collection("", triangle, polygon("[[385000, 6672000]]")), "shape",
			"line 3, feature 2: (385000 6672000) is not a longitude and a latitude"},
		{collection("", polygon("[[0,0],[1,0],[1,1],[0,1]]")), "shape", "end with its first"},
		{collection("", polygon("[0,0],[1,0]")), "shape", "not nested"},
		{collection("", polygon("["+strings.Repeat("[0,0],", 10_000)+"[0,0]]")), "shape", "has 10001 points"},
		{collection("", `{"type": "Circle"}`), "shape", `"Circle" is not a GeoJSON geometry`},
		{`{"type": "FeatureCollection",` + "\n" + `"features": [`, "shape", "line 2: not JSON"},
		{`{"type": "FeatureCollection", "features": [1]}`, "shape", "feature 1: not GeoJSON"},
	} {
		if got := readGeo(c.file, c.columns, Options{}); !strings.Contains(got, c.want) {
			t.Errorf("%.300s\ninto %s: %.300s\nwant %s", c.file, c.columns, got, c.want)
		}
	}
	single := `{"type": "Feature", "properties": null, "geometry": ` + triangle + `}`
	for file, want := range map[string]string{single: wkt, triangle: "not GeoJSON", "name\nz\n": "not JSON"} {
		if got := readGeo(file, "shape", Options{GeoJSON: true}); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", file, got, want)
		}
	}
}

func TestAPointFillsLatitudeAndLongitude(t *testing.T) {
	for _, c := range []struct{ columns, properties, want string }{
		{"lat lon", "", `{"lat":60.125,"lon":-24.875} []`},
		{"stop_lng stop_lat", `"stop_lat": null`, `{"stop_lng":-24.875,"stop_lat":60.125} []`},
		{"Latitude Longitude", `"latitude": 1.5, "longitude": 2.5`, `{"Latitude":1.5,"Longitude":2.5} []`},
		{"a_lat a_lon b_lat b_lon", `"a_lat": 1.5`, `{"a_lat":1.5} [not in the file`},
	} {
		schema := &column.Schema{Name: "stops", Time: -1}
		for name := range strings.FieldsSeq(c.columns) {
			schema.Fields = append(schema.Fields, column.Field{Name: name, Type: column.Of(column.Double)})
		}
		file := `{"type": "Feature", "geometry": {"type": "Point", "coordinates": [-24.875, 60.125, 9]}, ` +
			`"properties": {` + c.properties + `}}`
		rows, err := Read(Text(file), schema, Options{GeoJSON: true})
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(text.RowJSON(schema, rows.Row(0)), " ", rows.Notes); !strings.HasPrefix(got, c.want) {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}
