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
