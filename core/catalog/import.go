package catalog

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/core/fsm"
	"signalbox/core/fsm/completion"
	"signalbox/core/fsm/job"
	"signalbox/core/recompute"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// An import stores past readings in history, and then recomputes the tables that read them. The client sends the
// readings in frames, which are batches in the wire format, one per request. These are the steps of an import, in
// order.
const (
	ImportPlan   = "plan"   // changes nothing
	ImportStored = "stored" // the API returns the readings that history has in the range
	// ImportComplete adds values to stored readings. Its frame has two rows for each: the reading as it is stored, and
	// the values with its time, key and labels.
	ImportComplete = "complete"
	ImportAdd      = "add"    // stores one frame in history
	ImportFinish   = "finish" // updates the tables
)

const (
	maxDigestBytes = 64
	bytesPerValue  = 3 // in history, estimated generously
)

// ImportRequest is one step of an import.
type ImportRequest struct {
	Do       string `json:"do"`
	Stream   string `json:"stream"`
	From     int64  `json:"from,omitempty"` // From and To bound the event times of the whole import, in µs, inclusive
	To       int64  `json:"to,omitempty"`
	Readings int64  `json:"readings,omitempty"`
	Digest   string `json:"digest,omitempty"` // identifies the content of the whole import
	After    uint64 `json:"after,omitempty"`  // ImportAnswer.Frames of the previous step
	Frame    string `json:"frame,omitempty"`  // base64 of a wire frame with the declared columns

	// Devices lists the values that the readings have in key columns. It narrows ImportAnswer.Closed.
	Devices map[string][]string `json:"devices,omitempty"`

	ArchiveFile string `json:"archive_file,omitempty"` // a plan looks for it in the stream's archive folder
	Archived    bool   `json:"archived,omitempty"`     // the frame comes from the archive, which then skips it
}

// ImportAnswer answers a step.
type ImportAnswer struct {
	Frames uint64 `json:"frames"` // how many frames have been imported into the stream

	// These fields answer ImportPlan.
	Declaration string    `json:"declaration,omitempty"`
	Latest      int64     `json:"latest,omitempty"`   // the latest event time that the cluster accepts, µs
	Finished    bool      `json:"finished,omitempty"` // an import with this digest was finished before
	Warnings    []string  `json:"warnings,omitempty"`
	Estimate    *Estimate `json:"estimate,omitempty"`

	// Closed names the tables whose closed rows may change. The client must have the user confirm that.
	Closed []string `json:"closed,omitempty"`

	Completes  bool                `json:"completes,omitempty"` // the cluster can do ImportComplete
	Forgotten  []map[string]string `json:"forgotten,omitempty"` // the keys of forgotten devices
	HasArchive bool                `json:"has_archive,omitempty"`
	Archived   bool                `json:"archived,omitempty"` // the archive has ArchiveFile

	// TooLarge answers ImportComplete. It means that nothing was changed, and that the client must send fewer readings.
	TooLarge bool `json:"too_large,omitempty"`

	// Tables answers ImportFinish.
	Tables []RefreshedTable `json:"tables,omitempty"`
}

// Import does one step of an import. Every step may be repeated.
func (c *Catalog) Import(ctx context.Context, r ImportRequest) (out ImportAnswer, err error) {
	stream, err := c.importTarget(r.Stream)
	if err != nil {
		return out, err
	}

	step := fsm.ImportStep{Stream: stream.Name, After: r.After, Digest: r.Digest}
	switch r.Do {
	case ImportPlan:
		out = c.planImport(stream, r)
		if err := c.planImportJob(ctx, stream.Name, r, &out); err != nil {
			return out, err
		}
		out.Forgotten = c.forgottenKeys(stream.Name)
		out.Completes = feature.At(c.Level()).Has(feature.CompletedReadings)
		out.HasArchive = c.Archive != nil
		if out.HasArchive && r.ArchiveFile != "" {
			out.Archived, err = c.Archive.Has(ctx, stream.Name, r.ArchiveFile)
		}
		return out, err
	case ImportAdd, ImportComplete:
		if r.Archived {
			step.Digest = fsm.FromArchive
		}
		if step.Frame, err = base64.StdEncoding.DecodeString(r.Frame); err != nil || len(step.Frame) == 0 {
			return out, errcode.Errorf(errcode.Invalid, "import: frame must be base64 and not empty")
		}

		if r.Do == ImportComplete {
			err = c.completeReadings(ctx, stream, step)
		} else {
			_, err = c.submit(ctx, fsm.ImportItem(step))
		}
		if errors.Is(err, completion.ErrTooLarge) {
			return ImportAnswer{Frames: r.After, TooLarge: true}, nil
		}
		return ImportAnswer{Frames: r.After + 1}, err
	case ImportFinish:
		return c.finishImport(ctx, r, step)
	}
	return out, errcode.Errorf(errcode.Invalid, "import: do is plan, stored, complete, add or finish, not %q", r.Do)
}

func (c *Catalog) forgottenKeys(stream string) (keys []map[string]string) {
	for _, t := range c.State.Tombstones() {
		if strings.EqualFold(t.Device.Name, stream) {
			keys = append(keys, t.Device.Key)
		}
	}
	return keys
}

// importTarget returns the stream with this name, and fails if readings cannot be imported into it.
func (c *Catalog) importTarget(name string) (stream engine.TableInfo, err error) {
	for _, t := range c.State.Tables() {
		if t.Kind == ddl.KindStream && !ddl.IsSystemStream(t.Name) && strings.EqualFold(t.Name, name) {
			stream = t
		}
	}

	switch {
	case stream.Name == "":
		err = errcode.Errorf(errcode.NotFound, "there is no stream %q: declare it with CREATE STREAM and signalbox apply", name)
	case stream.Time == "":
		err = errcode.Errorf(errcode.Invalid, "import needs an event time, and %s has no TIMESTAMP column", stream.Name)
	case c.History == nil:
		err = errcode.Errorf(errcode.Invalid, "import needs history: set history.keep in core.yaml")
	default:
		err = c.needs("import", feature.Jobs)
	}
	return stream, err
}

// imports returns what the cluster remembers of the imports into a stream.
func (c *Catalog) imports(stream string) fsm.Imports {
	for _, x := range c.State.Imports() {
		if strings.EqualFold(x.Stream, stream) {
			return x
		}
	}
	return fsm.Imports{}
}

// ImportConditions reports the imports that have stored readings, but have not updated the tables yet.
func (c *Catalog) ImportConditions() (out []condition.Condition) {
	for _, x := range c.State.Imports() {
		if x.To != 0 && len(c.State.Readers(x.Stream)) > 0 {
			out = append(out, condition.New(condition.ImportUnfinished, "stream "+x.Stream,
				"An import into %s is not finished, so tables lack its readings from %s to %s. "+
					"If it was interrupted, repeat signalbox import", x.Stream, formatTime(x.From), formatTime(x.To)))
		}
	}
	return out
}

// planImport returns the state of a stream's imports. It warns if retention or the size of history would delete
// imported data.
func (c *Catalog) planImport(stream engine.TableInfo, r ImportRequest) ImportAnswer {
	view := c.History()
	known := c.imports(stream.Name)
	_, now := view.End()
	out := ImportAnswer{Frames: known.Frames, Declaration: stream.SQL, Latest: now + engine.ClockTolerance}
	out.Finished = known.To == 0 && slices.Contains(known.Finished, r.Digest)

	if r.From == 0 {
		return out
	}

	warn := func(format string, args ...any) { out.Warnings = append(out.Warnings, fmt.Sprintf(format, args...)) }
	age := time.Duration(now-r.From) * time.Microsecond
	if keep := cmp.Or(stream.Options.Retention, view.DefaultRetention()); keep < age {
		warn("%s: retention will delete the raw readings %s after this import", stream.Name, ddl.RetentionText(keep))
	}
	if size, room := r.Readings*int64(len(stream.Schema.Fields))*bytesPerValue, view.Room(); size > room {
		warn("%s: the readings take about %d MiB, and history deletes its oldest files after %d MiB more: raise history.bytes",
			stream.Name, size>>20, room>>20)
	}

	relations := c.State.Tables()
	for _, name := range c.State.Readers(stream.Name) {
		table, ok := recompute.FindTable(relations, name)
		if !ok {
			continue
		}
		for _, s := range c.sinks().All {
			if keep := s.Retention(table); keep != 0 && keep < age {
				warn("%s: retention in %s is %s, which will delete imported rows; to keep them, first declare "+
					"OPTIONS (retention '…')", name, s.Name(), ddl.RetentionText(keep))
			}
		}
	}
	return out
}

// finishImport recomputes the stream's tables over the imported range, and then commits the item that ends the import.
func (c *Catalog) finishImport(ctx context.Context, r ImportRequest, end fsm.ImportStep) (out ImportAnswer, err error) {
	if _, now := c.History().End(); r.From <= 0 || r.To < r.From || r.To > now+engine.ClockTolerance {
		return out, errcode.Errorf(errcode.Invalid, "import: from and to must be a range between 1970 and now, in µs")
	}
	if len(r.Digest) > maxDigestBytes {
		return out, errcode.Errorf(errcode.Invalid, "import: the digest has more than %d bytes", maxDigestBytes)
	}

	// The range also covers the readings of other imports that were interrupted.
	pending := c.imports(end.Stream)
	from := min(r.From, cmp.Or(pending.From, r.From))
	to := max(r.To, pending.To)
	command := recompute.Command{Request: importRequest(end.Stream, from, to)}
	report, err := c.recompute(ctx, command,
		func(p *engine.Plan) ([]string, error) { return p.Next.Readers(end.Stream), nil })
	if err != nil {
		return out, err
	}

	item := fsm.ImportItem(end)
	if feature.At(c.Level()).Has(feature.RecomputeJobs) && pending.To != 0 {
		alone, err := c.runner().Alone(ctx, end.Stream)
		if err != nil {
			return out, err
		}
		item = fsm.FinishImportItem(end, alone)
	}
	_, err = c.Do(ctx, "import", end.Stream, formatTime(from)+" to "+formatTime(to), item)
	return ImportAnswer{Frames: r.After, Tables: refreshedTables(&report, job.Import)}, err
}

// importRequest returns the job request for the readings between two event times, both inclusive.
func importRequest(stream string, from, to int64) recompute.Request {
	period := engine.Period{From: from, To: to + 1}
	return recompute.Request{Cause: job.Import, Stream: stream, Range: period}
}

// planImportJob adds the job's estimate, its warnings and the closed tables to the answer of ImportPlan. It adds nothing
// if planning fails, as it does while history has a hole. The import may begin anyway.
func (c *Catalog) planImportJob(ctx context.Context, stream string, r ImportRequest, out *ImportAnswer) error {
	p, err := c.State.Plan(ddl.Change{})
	if err != nil || r.From <= 0 || r.To < r.From {
		return nil
	}

	request := importRequest(stream, r.From, r.To)
	request.Tables = p.Next.Readers(stream)
	request.Adds = uint64(max(0, r.Readings))
	request.Rough = true
	planned, err := c.runner().Plan(ctx, request, p)
	if err != nil {
		return nil
	}

	out.Estimate = estimateOf(planned)
	for _, w := range c.runner().SinkWarnings(ctx, request, planned) {
		out.Warnings = append(out.Warnings, w.Text)
	}
	for _, a := range planned.Actions {
		if a.StaysClosed {
			out.Warnings = append(out.Warnings, a.Name()+" will be skipped: "+a.Reason)
		}
	}

	out.Closed, err = c.runner().ClosedTables(ctx, request, planned, r.Devices)
	return err
}
