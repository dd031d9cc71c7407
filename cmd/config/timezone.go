package config

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"signalbox/internal/zone"
)

// Containers and small devices have no zone files, and Go then ignores TZ. The programs have the zones anyway, so they
// need not link a second copy from time/tzdata.
func init() {
	if CheckTimeZone() == nil {
		return
	}
	if place, found := zone.Find(timeZoneName()); found {
		time.Local = place
	}
}

func timeZoneName() string { return strings.TrimPrefix(os.Getenv("TZ"), ":") }

// CheckTimeZone reports a TZ variable that Go could not load, and has silently replaced with UTC.
func CheckTimeZone() error {
	name := timeZoneName()
	if time.Local.String() != "UTC" || slices.Contains([]string{"", "UTC", "UTC0"}, name) {
		return nil
	}
	return fmt.Errorf("TZ=%q cannot be loaded, so local times and quiet hours are in UTC: "+
		"set it to a time zone such as Europe/Helsinki", name)
}
