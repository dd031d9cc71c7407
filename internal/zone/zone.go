// Package zone finds time zones by their IANA name in a database that is part
// of the program, so that every node, agent and replay computes the same local
// times, whatever zone files the machine has.
//
// The data is versioned by the cluster's feature level, so a given level always gives the same local times. The package
// never uses the time zone of the machine.
package zone

import (
	"archive/zip"
	_ "embed" // the database
	"io"
	"slices"
	"strings"
	"sync"
	"time"
)

// Release is the release of the IANA time zone database that the newest feature level uses.
const Release = "2026f"

// A newer release changes the results for places whose rules have changed, so it requires a new feature level.
// update.py generates the files.
var (
	//go:embed zoneinfo.zip
	newest string
	//go:embed level-1.zip
	level1 string
)

var latest = &archive{data: newest}

// older has the archives of earlier feature levels, oldest first. Each contains only the zones that differ from the
// next archive, or from latest. An empty file stands for a zone that did not exist yet.
var older = []*archive{{data: level1, until: 1}}

// Older is the last feature level whose data differs from the newest.
const Older = 1

// archive is an embedded zip file of zones. It is indexed on first use.
type archive struct {
	data   string
	until  int // the last feature level that uses this archive
	once   sync.Once
	byName map[string]*entry
}

// entry is one zone of an archive. It is parsed on first use.
type entry struct {
	file *zip.File
	once sync.Once
	loc  *time.Location
}

// find returns nil for a name that the archive does not have.
func (a *archive) find(name string) *entry {
	a.once.Do(func() {
		z, err := zip.NewReader(strings.NewReader(a.data), int64(len(a.data)))
		if err != nil {
			panic(err) // The archive is embedded in the program, so it must be valid.
		}
		a.byName = map[string]*entry{}
		for _, f := range z.File {
			a.byName[f.Name] = &entry{file: f}
		}
	})
	return a.byName[name]
}

func (e *entry) location() (*time.Location, bool) {
	e.once.Do(func() {
		f, err := e.file.Open()
		if err != nil {
			return
		}
		defer f.Close()
		if data, err := io.ReadAll(f); err == nil {
			e.loc, _ = time.LoadLocationFromTZData(e.file.Name, data) // An empty file leaves loc nil.
		}
	})
	return e.loc, e.loc != nil
}

// Find returns the zone of a name like Europe/Helsinki; names are case-sensitive.
func Find(name string) (*time.Location, bool) {
	if e := latest.find(name); e != nil {
		return e.location()
	}
	return nil, false
}

// At is Find with the data of a feature level.
func At(level int, name string) (*time.Location, bool) {
	for _, a := range older {
		if level > a.until {
			continue
		}
		if e := a.find(name); e != nil {
			return e.location()
		}
	}
	return Find(name)
}

// Differs reports whether a zone is not the same at all feature levels.
func Differs(name string) bool {
	return slices.ContainsFunc(older, func(a *archive) bool { return a.find(name) != nil })
}

// Offset returns by how many seconds a zone is ahead of UTC at a Unix time in seconds.
func Offset(zone *time.Location, at int64) int64 {
	_, off := time.Unix(at, 0).In(zone).Zone()
	return int64(off)
}

// Moment converts a local time to a Unix time in seconds. wall is the local time in seconds, counted as if it were UTC.
// When the offset changes, a local time may occur twice or not at all. The offset before the change then applies, as in
// java.time.ZonedDateTime.ofLocal, which Spark uses.
func Moment(zone *time.Location, wall int64) int64 {
	t := time.Unix(wall, 0).UTC()
	u := time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), 0, zone)
	at := wall - Offset(zone, u.Unix())

	// time.Date does not guarantee which offset it picks near a change, so check whether the previous one applies.
	if change, _ := u.ZoneBounds(); !change.IsZero() {
		// change is when the offset of u took effect. If either reading of wall is before it, wall is skipped or
		// repeated.
		if before := wall - Offset(zone, change.Unix()-1); min(at, before) < change.Unix() {
			return before
		}
	}
	return at
}

// Again is Moment for the second occurrence of a local time that occurs twice. For any other time, it returns what
// Moment does.
func Again(zone *time.Location, wall int64) int64 {
	first := Moment(zone, wall)
	if _, change := time.Unix(first, 0).In(zone).ZoneBounds(); !change.IsZero() {
		if second := wall - Offset(zone, change.Unix()); second >= change.Unix() {
			return second
		}
	}
	return first
}
