package zone_test

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"signalbox/internal/zone"
	"signalbox/internal/zone/zonetest"
)

// truth reads the zones of a feature level.
func truth(t *testing.T, files ...string) []*zonetest.Zone {
	t.Helper()
	var archives [][]byte
	for _, f := range files {
		data, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		archives = append(archives, data)
	}
	zones, err := zonetest.Read(archives...)
	if err != nil || len(zones) < 500 {
		t.Fatal(len(zones), err)
	}
	return zones
}

// TestClocks looks at all zones of all feature levels: at each change of clocks, and at each end of February and of a year until 2100;
// with SIGNALBOX_CALENDAR=all on every day.
func TestClocks(t *testing.T) {
	const day, days = int64(86_400), 47_847
	var edges []int64
	all := os.Getenv("SIGNALBOX_CALENDAR") == "all"
	for d := range int64(days) {
		if _, month, dom, _ := zonetest.Date(d); month == 2 && dom >= 28 || month == 3 && dom == 1 || month == 12 && dom >= 30 || month == 1 && dom <= 2 || all {
			edges = append(edges, d*day+day/2)
		}
	}
	seen := map[string]bool{}
	for level, zones := range [][]*zonetest.Zone{truth(t, "level-1.zip", "zoneinfo.zip"), truth(t, "zoneinfo.zip")} {
		for _, z := range zones {
			loc, ok := zone.At(level+1, z.Name)
			if !ok {
				t.Errorf("level %d has no %s", level+1, z.Name)
				continue
			}
			clocks := fmt.Sprint(z.Changes)
			if seen[clocks] { // another name of them, or the same as at the level before
				continue
			}
			seen[clocks] = true
			at := slices.Clone(edges)
			for _, c := range z.Changes[1:] {
				at = append(at, c.At-1, c.At, c.At+1, c.At-1800, c.At+1800, c.At+3600)
			}
			compare(t, loc, z, at)
		}
	}
}

func compare(t *testing.T, loc *time.Location, z *zonetest.Zone, at []int64) {
	for _, at := range at {
		off := z.Offset(at)
		if got := zone.Offset(loc, at); got != off {
			t.Errorf("%s at %d: offset %d, want %d", z.Name, at, got, off)
			return
		}
		moments, over := z.Moments(at + off)
		if first, last := zone.Moment(loc, at+off), zone.Again(loc, at+off); first != moments[0] || last != moments[len(moments)-1] {
			t.Errorf("%s: clocks show %d at %d and %d, want %v", z.Name, at+off, first, last, moments)
			return
		}
		if moments, over = z.Moments(at + off + 1800); len(moments) > 0 { // not passed over
			continue
		}
		if first := zone.Moment(loc, at+off+1800); first != at+off+1800-z.Offset(over.At-1) {
			t.Errorf("%s: clocks never show %d, and %d is meant", z.Name, at+off+1800, first)
			return
		}
	}
}

// TestMachineDoesNotMatter: neither the environment nor the machine's files change an answer.
func TestMachineDoesNotMatter(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/Atlantis", []byte("TZif"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("ZONEINFO", dir)
	t.Setenv("TZ", "America/New_York")
	for _, name := range []string{"Atlantis", "Local", "", "../Atlantis", "europe/helsinki", "Europe/"} {
		if _, ok := zone.Find(name); ok {
			t.Errorf("%q was found", name)
		}
	}
	loc, ok := zone.Find("Europe/Helsinki")
	if !ok {
		t.Fatal("Europe/Helsinki was not found")
	}
	if got := time.Unix(1_711_846_800, 0).In(loc).Format(time.RFC3339); got != "2024-03-31T04:00:00+03:00" {
		t.Errorf("the first second of summer time in Helsinki is %s", got)
	}
}
