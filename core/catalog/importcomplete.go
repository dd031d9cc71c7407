package catalog

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/zeebo/xxh3"

	"signalbox/core/fsm"
	"signalbox/core/fsm/completion"
	"signalbox/engine"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
	"signalbox/internal/routine"
)

// pollArchive is how often completeReadings checks whether the archive has made progress.
const pollArchive = 100 * time.Millisecond

// completeReadings adds values to stored readings.
// Without feature.AnnouncedCompletions, it waits while the archive writes any of them.
func (c *Catalog) completeReadings(ctx context.Context, stream engine.TableInfo, x fsm.ImportStep) error {
	if err := c.needs("completing stored readings", feature.CompletedReadings); err != nil {
		return err
	}

	for {
		cursor := c.archiveCursor(stream.Name)
		moved := func() bool { return c.archiveCursor(stream.Name).Version != cursor.Version }
		err := c.tryCompletion(ctx, stream, x, cursor)

		// Retry only if the archive was in the way: it is writing these readings, or has announced another range
		// meanwhile.
		overtaken := errcode.Of(err) == errcode.Conflict && c.archiveCursor(stream.Name).Next != cursor.Next
		if !overtaken && !errors.Is(err, completion.ErrArchiving) {
			return err
		}
		if cursor.Error != "" && !overtaken {
			return errcode.Errorf(errcode.Conflict, "%w, and has to finish first, but fails: %s", err, cursor.Error)
		}

		for !moved() {
			if !routine.Pause(ctx, pollArchive) {
				return ctx.Err()
			}
		}
	}
}

// tryCompletion makes one attempt of completeReadings, based on the archive's position in cursor.
func (c *Catalog) tryCompletion(ctx context.Context, stream engine.TableInfo, x fsm.ImportStep,
	cursor fsm.ArchiveCursor) (err error) {
	step := &completion.Step{}
	// If the frame count does not match, the step stays empty. The state machine then decides whether this is a retry
	// or a conflict with another import.
	if c.imports(stream.Name).Frames == x.After {
		step, err = completion.Build(ctx, c.History(), completion.Request{Stream: stream, Frame: x.Frame,
			FromArchive: x.Digest == fsm.FromArchive, Archiving: c.Archive != nil,
			Archived: cursor.Done, Announced: cursor.Next,
			KeepOriginals: feature.At(c.Level()).Has(feature.AnnouncedCompletions)})
		if err != nil {
			return err
		}
	}

	step.Request = xxh3.Hash(x.Frame)
	item := fsm.CompleteItem(x, step)
	if len(item.Data) > fsm.MaxChunkBytes {
		return completion.ErrTooLarge
	}
	_, err = c.submit(ctx, item)
	return err
}

func (c *Catalog) archiveCursor(stream string) fsm.ArchiveCursor {
	for _, cursor := range c.State.Archived() {
		if strings.EqualFold(cursor.Stream, stream) {
			return cursor
		}
	}
	return fsm.ArchiveCursor{}
}
