package folder

import (
	"os"
	"slices"
	"testing"
)

func TestGeoJSONGivesWayToOtherFilesOfItsTable(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"city.sql":  "CREATE TABLE stops (id STRING); CREATE TABLE zones (id STRING); CREATE TABLE lines (id STRING);",
		"stops.txt": "", "stops.geojson": "", "zones.geojson": "", "converted.tsv": "", "lines.geojson": "",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	found, err := Paths([]string{".", "zones=converted.tsv"})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range found.Files {
		got = append(got, f.Path)
	}
	slices.Sort(got)
	if want := []string{"city.sql", "converted.tsv", "lines.geojson", "stops.txt"}; !slices.Equal(got, want) {
		t.Errorf("read %v, want %v", got, want)
	}
}

func TestScopesOfOtherProgramsAreLeftOut(t *testing.T) {
	t.Chdir(t.TempDir())
	for text, want := range map[string]int{
		"scopes: [{name: depot, members: {table: vehicles}}]":                            1,
		"scopes:\r\n\r\n# all\r\n- members:\r\n    by: depot\r\n    table: vehicles\r\n": 1,
		"scope:\n\n  - members: {table: vehicles":                                        1,

		"scope: internal\nmembers: [ann]\ntable: staff": 0,
		"scopes: [members:read]":                        0,
		"scopes:\n  - {name: ops, members: [ann]}":      0,
	} {
		if err := os.WriteFile("some.yaml", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var found Found
		if found.yaml("some.yaml"); len(found.Files) != want {
			t.Errorf("%q gives %d files, want %d", text, len(found.Files), want)
		}
	}
}
