package main

import (
	"time"

	"github.com/spf13/cobra"

	"signalbox/cmd/config"
	"signalbox/cmd/corecmd"
	"signalbox/cmd/signalbox/demo"
	"signalbox/core/catalog"
	"signalbox/deploy/bus"
)

func demoCommand() *cobra.Command {
	opt := demo.Options{
		Pipeline: []catalog.File{
			catalog.Text("depots.sql", bus.Depots), catalog.Text("depots.yaml", bus.DepotScope),
			catalog.Text("pipeline.sql", bus.Pipeline), catalog.Text("rules.yaml", bus.Rules),
			catalog.Text("doors.sql", bus.Doors), catalog.Text("doors.yaml", bus.DoorRules),
			catalog.Text("history.sql", bus.History), catalog.Text("page.yaml", bus.Page),
			catalog.Text("vehicle_types.csv", bus.VehicleTypes), catalog.Text("fleet.yaml", bus.Fleet),
			catalog.Text("planning.sql", bus.Planning), catalog.Text("planning.yaml", bus.PlanningPage),
			catalog.Text("trip.yaml", bus.TripPage), catalog.Text("network.sql", bus.Network),
			catalog.Text("braking.sql", bus.Braking), catalog.Text("braking.yaml", bus.BrakingConfig),
			catalog.Text("arrivals.sql", bus.Arrivals), catalog.Text("arrivals.yaml", bus.ArrivalRules),
			catalog.Text("headways.yaml", bus.HeadwaysPage),
		},
		Version: version,
	}

	c := &cobra.Command{
		Use:   "demo",
		Short: "Run a local demo: three core nodes, agents, simulated buses and the web UI",
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			opt.Out, opt.Program = c.OutOrStdout(), program(c)
			return demo.Run(c.Context(), opt)
		},
	}

	f := c.Flags()
	config.DurationVar(f, &opt.Duration, "duration", 0, "stop after this time; 0 runs until ctrl-C")
	f.BoolVar(&opt.Headless, "headless", false,
		"for scripts: print a summary at the end; the exit status is not 0 when a reading was lost or counted twice")
	f.StringVar(&opt.Listen, "listen", "127.0.0.1:0", "address of the web UI; port 0 = any free port")
	f.IntVar(&opt.Agents, "agents", 3, "number of depot agents; one more rides on the bus that drives through tunnels")
	f.IntVar(&opt.Buses, "buses", 60, "number of buses")
	f.IntVar(&opt.Days, "days", 0, "start with this many days of simulated history, at one reading a minute")
	f.Uint64Var(&opt.Seed, "seed", uint64(time.Now().Unix()), "seed of the simulated city")
	f.StringVar(&opt.Dir, "data", "", "folder for data and logs; empty = a temporary one that is removed")
	f.BoolVar(&opt.Kill, "kill", false, "kill the leader after half of --duration")
	return c
}

// coreCommand is the hidden command that runs a core node. The demo starts its child processes with it.
func coreCommand() *cobra.Command {
	c := corecmd.Command("core", version)
	c.Hidden = true
	return c
}
