package catalog

import (
	"context"
	"fmt"
	"slices"

	"signalbox/core/fsm"
	"signalbox/engine/static/keyed"
)

// ChangeRows commits the upserts and deletions of a command atomically, and returns the index of its log entry. It
// fails with ddl.ErrOutdated if the table's definition has changed since the command was built, or if the rows have
// changed since the poll.
func (c *Catalog) ChangeRows(ctx context.Context, command *keyed.Command) (index uint64, err error) {
	encoded := command.Encode()

	// A command that is too large for one log entry is uploaded in parts first.
	var upload fsm.Upload
	if len(encoded) > fsm.MaxChunkBytes {
		parts := slices.Collect(slices.Chunk(encoded, fsm.MaxChunkBytes))
		if upload, err = c.upload(ctx, command.Table, slices.All(parts)); err != nil {
			return 0, fmt.Errorf("table %s: %w", command.Table, err)
		}
		encoded = nil
	}

	done, err := c.submit(ctx, fsm.RowsItem(encoded, upload))
	return done.Index, err
}
