package demo

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"signalbox/cmd/signalbox/city"
	"signalbox/cmd/signalbox/importer"
	"signalbox/simulator/fleet"
)

// maxDays limits the simulated history, so that it stays within the default retention.
const maxDays = 28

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

// writePast writes the simulated history up to end as line protocol. All buses report at the same time, so a route's
// 10-second window includes all of them.
func (w *world) writePast(ctx context.Context, to io.Writer, end time.Time) error {
	start := end.Truncate(time.Minute).Add(-time.Duration(w.opt.Days) * 24 * time.Hour)
	buses := w.city.Buses(city.Config{Buses: w.opt.Buses, Start: start, Interval: time.Minute})
	out := bufio.NewWriter(to)
	for i := 0; i < w.opt.Days*24*60*w.opt.Buses && ctx.Err() == nil; i++ {
		r := buses.Next()
		if _, err := out.Write(fleet.AppendLine(out.AvailableBuffer(), r)); err != nil {
			return err
		}
		w.sent.perBus[r.BusID]++
	}
	return errors.Join(ctx.Err(), out.Flush())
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
