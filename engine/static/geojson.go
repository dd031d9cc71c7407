package static

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"signalbox/engine/column"
)

// feature is one feature of a GeoJSON file (RFC 7946), which becomes one row.
type feature struct {
	Type       string
	ID         json.RawMessage
	Properties map[string]json.RawMessage
	Geometry   *geometry
	CRS        json.RawMessage

	line  int
	wkt   string   // the geometry as well-known text, or "" if there is none
	point []string // the longitude and latitude, if the geometry is a Point
}

// geoFile is a GeoJSON file, read as a whole.
type geoFile struct {
	features []feature
	ordinal  int   // the column that gets the geometry, or -1
	guessed  bool  // that column was chosen although its name is not in geometryNames
	position []int // the columns for the longitude and latitude of a point, or nil
}

// geometryNames are what the column for the geometry is usually called, in order of preference.
var geometryNames = []string{"geometry", "geom", "the_geom", "wkt", "shape", "polygon"}

// isFeatureCollection reports whether the first object in head, which may be cut off anywhere, is a FeatureCollection.
// If the table has a column "features", the object counts as an ordinary row.
func (t *reader) isFeatureCollection(head string) bool {
	in := json.NewDecoder(strings.NewReader(head))
	if open, _ := in.Token(); open != json.Delim('{') || t.ordinal("features") >= 0 {
		return false
	}

	for in.More() {
		var value json.RawMessage
		key, _ := in.Token()
		err := in.Decode(&value)
		if key == "type" {
			return string(value) == `"FeatureCollection"`
		}
		if err != nil { // The features may come before the type, and extend beyond head.
			return key == "features" && featureType.MatchString(head)
		}
	}
	return false
}

var featureType = regexp.MustCompile(`"type"\s*:\s*"(Feature|(Multi)?Polygon)"|"coordinates"\s*:`)

// readGeoJSON parses the whole file into t.geo, and chooses the columns for the geometry.
func (t *reader) readGeoJSON() error {
	text, err := t.text()
	if err != nil {
		return err
	}
	features, err := parseFeatures(text)
	if err != nil {
		return err
	}
	if len(features) > MaxRows {
		return fmt.Errorf("more than %d features (MaxRows)", MaxRows)
	}

	for i := range features {
		f := &features[i]
		if err := f.convert(); err != nil {
			return fmt.Errorf("line %d, feature %d: %w", f.line, i+1, err)
		}
	}

	t.geo = &geoFile{features: features}
	t.choosePositionColumns()
	t.chooseGeometryColumn()
	return nil
}

// parseFeatures reads a FeatureCollection, or a single Feature.
func parseFeatures(text string) ([]feature, error) {
	lineAt := func(offset int64) int { return 1 + strings.Count(text[:offset], "\n") }
	var top struct {
		feature
		Features []json.RawMessage
	}
	var syntax *json.SyntaxError
	switch err := json.Unmarshal([]byte(text), &top); {
	case errors.As(err, &syntax):
		return nil, fmt.Errorf("line %d: not JSON: %w", lineAt(syntax.Offset), err)
	case err == nil && top.Type == "Feature":
		top.line = 1
		return []feature{top.feature}, nil
	case err != nil || top.Type != "FeatureCollection":
		return nil, errors.New(`not GeoJSON: it must be an object with "type": "FeatureCollection" and "features"`)
	}

	if err := checkCRS(top.CRS); err != nil {
		return nil, err
	}

	// json.Unmarshal reports no positions, so find the line of each feature by searching the remaining text for it.
	features := make([]feature, len(top.Features))
	line := 1
	for i, raw := range top.Features {
		at := strings.Index(text, string(raw))
		line += lineAt(int64(at)) - 1
		f := &features[i]
		if err := json.Unmarshal(raw, f); err != nil || f.Type != "Feature" {
			return nil, fmt.Errorf(`line %d, feature %d: not GeoJSON: it must be an object with "type": "Feature", `+
				`"properties" and "geometry"`, line, i+1)
		}
		f.line = line
		line += strings.Count(text[at:at+len(raw)], "\n")
		text = text[at+len(raw):]
	}
	return features, nil
}

// convert replaces f.Geometry by f.wkt and, for a Point, f.point.
func (f *feature) convert() (err error) {
	if err := checkCRS(f.CRS); err != nil || f.Geometry == nil {
		return err
	}
	f.wkt, err = f.Geometry.wkt()
	f.Geometry = nil
	if position, isPoint := strings.CutPrefix(f.wkt, "POINT("); isPoint {
		f.point = strings.Fields(strings.TrimSuffix(position, ")"))
	}
	return err
}

// positionNames match the names of a longitude and a latitude column: first plain names, and then suffixes as in
// stop_lon.
var positionNames = [][2]*regexp.Regexp{
	{regexp.MustCompile(`(?i)^(lon|lng|long|longitude)$`), regexp.MustCompile(`(?i)^(lat|latitude)$`)},
	{regexp.MustCompile(`(?i)_(lon|lng|long|longitude)$`), regexp.MustCompile(`(?i)_(lat|latitude)$`)},
}

// choosePositionColumns chooses the columns for a point's coordinates, if exactly one longitude and one latitude column
// have a matching name and a type that can hold fractions.
func (t *reader) choosePositionColumns() {
	for _, names := range positionNames {
		var found [2][]int
		for i, f := range t.schema.Fields {
			kind := f.Type.Kind
			fractional := kind.Storage() == column.StoreF64 || kind == column.Decimal
			for axis, name := range names {
				if fractional && name.MatchString(f.Name) {
					found[axis] = append(found[axis], i)
				}
			}
		}
		if len(found[0]) == 1 && len(found[1]) == 1 {
			t.geo.position = slices.Concat(found[0], found[1])
			return
		}
	}
}

// chooseGeometryColumn chooses the column for the geometry among the STRING columns that no property fills. It prefers
// one of geometryNames, and otherwise takes the only candidate if there is just one.
func (t *reader) chooseGeometryColumn() {
	filled := map[int]bool{}
	for _, f := range t.geo.features {
		for name := range f.Properties { // unordered: it makes a set
			filled[t.ordinal(name)] = true
		}
		if f.ID != nil {
			filled[t.ordinal("id")] = true
		}
	}

	var free []int
	for i, f := range t.schema.Fields {
		if f.Type.Kind == column.String && !filled[i] {
			free = append(free, i)
		}
	}

	t.geo.ordinal = -1
	for _, name := range geometryNames {
		if o := t.ordinal(name); slices.Contains(free, o) {
			t.geo.ordinal = o
			return
		}
	}
	if len(free) == 1 {
		t.geo.ordinal = free[0]
		t.geo.guessed = true
	}
}

// eachFeature loads each feature into t.cells, and calls row for it. A feature's id fills the column id, unless a
// property does.
func (t *reader) eachFeature(_ io.Reader, row func(line int) error) error {
	for _, f := range t.geo.features {
		properties := f.Properties
		if id := t.ordinal("id"); f.ID != nil && id >= 0 && !t.fills(properties, id) {
			properties = map[string]json.RawMessage{"id": f.ID}
			maps.Copy(properties, f.Properties)
		}
		clear(t.cells)
		for name, value := range properties { // unordered: each name sets its own column
			if o := t.ordinalOfKey(name, f.line); o >= 0 {
				t.cells[o] = t.cellOf(string(value), o)
			}
		}

		if o := t.geo.ordinal; o >= 0 {
			t.named[o] = true
			t.cells[o] = cell{f.wkt, f.wkt != ""}
		}
		for axis, o := range t.geo.position {
			if f.point != nil && t.cells[o].text == "" {
				t.named[o] = true
				t.cells[o] = cell{f.point[axis], true}
			}
		}

		if err := row(f.line); err != nil {
			return err
		}
	}
	return nil
}

// fills reports whether one of the properties belongs to the given column.
func (t *reader) fills(properties map[string]json.RawMessage, ordinal int) bool {
	for name := range properties { // unordered: any will do
		if t.ordinal(name) == ordinal {
			return true
		}
	}
	return false
}

// notes tells the user where the geometry went, unless that is obvious. g may be nil.
func (g *geoFile) notes(schema *column.Schema) []string {
	isShape := func(f feature) bool { return f.wkt != "" && f.point == nil }
	switch {
	case g == nil:
	case g.ordinal < 0 && g.position != nil && !slices.ContainsFunc(g.features, isShape):
	case g.ordinal < 0:
		return []string{"the geometry is left out: declare a column geometry STRING for it"}
	case g.guessed:
		return []string{"the geometry is in the column " + schema.Fields[g.ordinal].Name}
	}
	return nil
}
