package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"signalbox/core/backup"
	"signalbox/core/fsm"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
	"signalbox/sinks/row"
)

// Settings is the configuration of the archive, as far as apply and import need it.
type Settings struct {
	To    string
	Every time.Duration
}

// Has reports whether the folder of a stream has a file.
func (s Settings) Has(ctx context.Context, stream, name string) (bool, error) {
	if !fs.ValidPath(name) {
		return false, errcode.Errorf(errcode.Invalid, "%q is not the name of an archive file", name)
	}
	place, _, err := backup.At(s.To)
	if err != nil {
		return false, err
	}

	file, err := place.Open(ctx, row.ArchiveFolder(strings.ToLower(stream))+"/"+name)
	switch {
	case err == nil:
		return true, file.Close()
	case errors.Is(err, fs.ErrNotExist), errcode.Of(err) == errcode.NotFound:
		return false, nil
	}
	return false, fmt.Errorf("checking whether the archive has this file: %w", err)
}

// Warn adds a warning to each step of a plan that may leave the archive incomplete.
func (s Settings) Warn(p *ddl.Plan) {
	for i := range p.Steps {
		step := &p.Steps[i]
		was := p.Was.Find(step.Name)
		is := p.Next.Find(step.Name)
		if step.Kind != ddl.KindStream || is == nil || ddl.IsSystemStream(is.Name) {
			continue
		}

		warn := func(text string) { step.Warning = strings.TrimPrefix(step.Warning+"; "+text, "; ") }
		if keep := is.Options.Retention; keep > 0 && keep <= s.Every {
			warn(fmt.Sprintf("readings may expire before they are archived: raise the retention above archive.every (%s)", s.Every))
		}
		if was != nil && slices.ContainsFunc(is.Schema.Fields, func(f column.Field) bool { return !hasColumn(was.Schema, f) }) {
			warn("archived files are not rewritten, so they lack values that only the new columns or types accept; " +
				"signalbox export has those while they are in history")
		}
	}
}

// hasColumn reports whether a schema has a column with the name and the type of f.
func hasColumn(s *column.Schema, f column.Field) bool {
	i := ddl.Ordinal(s, f.Name)
	return i >= 0 && s.Fields[i].Type.Equal(f.Type)
}

// Progress returns when a file was last written, in µs, and the age of the oldest unarchived log entry. written is 0 if
// no file was ever written.
func Progress(state *fsm.Machine) (written int64, lag time.Duration) {
	for _, c := range state.Archived() {
		written = max(written, c.WrittenAt)
		lag = max(lag, time.Duration(state.Clock()-cmp.Or(c.DoneAt, c.NextAt))*time.Microsecond)
	}
	return written, lag
}
