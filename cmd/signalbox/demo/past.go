package demo

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"time"

	"signalbox/cmd/signalbox/internal/importer"
	"signalbox/simulator/fleet"
)

// MaxDays of simulated history stay within the default retention.
const MaxDays = 28

// fleetConfig describes the live buses.
func (o Options) fleetConfig(start time.Time) fleet.Config {
	return fleet.Config{Seed: o.Seed, Buses: o.Buses, Routes: 6, Start: start, Interval: 500 * time.Millisecond,
		Pace: 8, Crowding: 0.06, NoFix: 0.25, Doors: true}
}

// importPast loads Options.Days of history, as signalbox import would.
func (w *world) importPast(ctx context.Context) error {
	if w.opt.Days == 0 {
		return nil
	}
	w.say("Simulating %d days of %d buses, at one reading a minute", w.opt.Days, w.opt.Buses)
	file, err := os.Create(filepath.Join(w.dir, "past.lp"))
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	if err := errors.Join(w.writePast(ctx, file, time.Now()), file.Close()); err != nil {
		return err
	}
	for _, stream := range []string{"bus", "door"} {
		if err := w.importStream(ctx, stream, file.Name()); err != nil {
			return fmt.Errorf("importing the history of %s: %w", stream, err)
		}
	}
	return nil
}

// writePast writes line protocol up to a time. Each track is shifted so that it ends where the live bus starts.
func (w *world) writePast(ctx context.Context, to io.Writer, end time.Time) error {
	end = end.Truncate(time.Minute)
	past := w.opt.fleetConfig(end.Add(-time.Duration(w.opt.Days) * 24 * time.Hour))
	past.Interval = time.Minute
	past.Pace = 1
	past.Crowding = 0.01
	readings := w.opt.Days * 24 * 60 * w.opt.Buses
	ends, starts := latest(past, readings), latest(w.opt.fleetConfig(end), w.opt.Buses)
	out, buses := bufio.NewWriter(to), fleet.New(past)
	for i := 0; i < readings && ctx.Err() == nil; i++ {
		r := buses.Next()
		r.Time -= r.Time % int64(time.Minute) // so that a route's 10-second window has all its buses
		r.Lat = near(starts[r.Bus].Lat, r.Lat-ends[r.Bus].Lat)
		r.Lon = near(starts[r.Bus].Lon, r.Lon-ends[r.Bus].Lon)
		if _, err := out.Write(fleet.AppendLine(out.AvailableBuffer(), r)); err != nil {
			return err
		}
		w.sent.perBus[r.BusID]++
	}
	return errors.Join(ctx.Err(), out.Flush())
}

// latest returns each bus's last reading among the first n of a fleet.
func latest(cfg fleet.Config, n int) []fleet.Reading {
	out, buses := make([]fleet.Reading, cfg.Buses), fleet.New(cfg)
	for range n {
		r := buses.Next()
		out[r.Bus] = r
	}
	return out
}

// near adds an offset to a coordinate, but turns around before a bus would leave the city.
func near(home, offset float64) float64 {
	const radius = 0.06 // degrees
	return math.Round((home+radius*math.Sin(offset/radius))*1e5) / 1e5
}

func (w *world) importStream(ctx context.Context, stream, path string) error {
	m, err := importer.Begin(ctx, w.core, importer.Options{Stream: stream, TempDir: w.dir,
		Note:     func(string) {},
		Progress: func(string, int64, int64) {},
		Reject:   func(_ string, line int64, why string) { w.say("  line %d: %s", line, why) }})
	if err != nil {
		return err
	}
	defer m.Close()
	if err := m.Read(ctx, path); err != nil {
		return err
	}
	plan, err := m.Plan(ctx)
	if err != nil {
		return err
	}
	for _, warning := range plan.Warnings {
		w.say("  ! %s", warning)
	}
	if err := m.Compare(ctx); err != nil {
		return err
	}
	if err := m.Send(ctx); err != nil {
		return err
	}
	w.say("  %s: imported %d readings, backfilling its tables", stream, m.Added)
	_, err = m.Finish(ctx)
	return err
}
