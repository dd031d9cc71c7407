// Package bus is the model case as files: pipeline, rules and static table.
// The demo and the tests use the same ones that a user would copy.
package bus

import _ "embed" // the files below

// Pipeline declares the stream, the static table and the streaming tables.
//
//go:embed pipeline.sql
var Pipeline string

// History declares the table that remembers each bus: the demo shows its curves.
//
//go:embed history.sql
var History string

// Rules are the alert rules.
//
//go:embed rules.yaml
var Rules string

// VehicleTypes are the rows of the static table vehicle_types, as CSV.
//
//go:embed vehicle_types.csv
var VehicleTypes string

// Page is the template of the live page.
//
//go:embed page.yaml
var Page string

// Doors declares the stream of the door counters and the load per trip.
//
//go:embed doors.sql
var Doors string

// DoorRules is the capacity alert on that load.
//
//go:embed doors.yaml
var DoorRules string

// Fleet is the central configuration of agents on buses.
//
//go:embed fleet.yaml
var Fleet string

// Planning declares the load by stop and the crowded departures.
//
//go:embed planning.sql
var Planning string

// PlanningPage is the dashboard on those tables.
//
//go:embed planning.yaml
var PlanningPage string

// TripPage is the dashboard of one trip, to which PlanningPage links.
//
//go:embed trip.yaml
var TripPage string

// Network declares the static tables of routes, stops and zones.
//
//go:embed network.sql
var Network string

// Braking declares the stream of the samples around hard braking.
//
//go:embed braking.sql
var Braking string

// BrakingConfig is the SQL with which an agent picks them.
//
//go:embed braking.yaml
var BrakingConfig string

// Depots declares the static table that assigns buses to depots.
//
//go:embed depots.sql
var Depots string

// DepotScope is the scope over that table.
//
//go:embed depots.yaml
var DepotScope string

// Arrivals declares the timetable, and the arrivals and headways that follow from positions.
//
//go:embed arrivals.sql
var Arrivals string

// ArrivalRules is the alert for buses that bunch.
//
//go:embed arrivals.yaml
var ArrivalRules string

// HeadwaysPage is the dashboard on those tables.
//
//go:embed headways.yaml
var HeadwaysPage string
