package city

import (
	"fmt"
	"strings"
)

var depots = []string{"north", "south", "west"}

func busID(index int) string { return fmt.Sprintf("b%04d", index+1) }

// Vehicles returns the rows of the static table vehicles, as CSV. Each depot runs whole routes.
func Vehicles(buses int) string {
	var csv strings.Builder
	csv.WriteString("bus_id,depot\n")
	for i := range buses {
		fmt.Fprintf(&csv, "%s,%s\n", busID(i), depots[i%routeCount%len(depots)])
	}
	return csv.String()
}
