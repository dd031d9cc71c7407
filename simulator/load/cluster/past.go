package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"signalbox/core/catalog"
	"signalbox/core/client/admin"
	"signalbox/simulator/load/uplink"
	"signalbox/simulator/w1"
)

// Past loads the given number of seconds of workload W1 into a running cluster, as the stream "past".
func Past(ctx context.Context, addrs []string, seconds int) error {
	const name = "past"
	core := admin.New(strings.Join(addrs, ","))
	declared := strings.Replace(w1.Schema, "STREAM bus ", "STREAM "+name+" ", 1)
	if _, err := core.Apply(ctx, catalog.Request{Files: []catalog.File{catalog.Text("past.sql", declared)}}); err != nil {
		return err
	}

	var frames []frame
	for b := range w1.Batches(w1.Config{Seconds: seconds, Buses: 2000, Routes: 100, Seed: 1}, 1000) {
		b.Schema.Name = name
		f, err := encode(b)
		if err != nil {
			return err
		}
		frames = append(frames, f)
	}
	sealed, _, err := seal(name, frames)
	if err != nil {
		return err
	}

	a, err := uplink.Dial(ctx, addrs[0], name)
	if err != nil {
		return fmt.Errorf("the past: %w", err)
	}
	return errors.Join(a.Push(ctx, sealed), a.Close(ctx))
}
