package history

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"

	"github.com/zeebo/xxh3"

	"signalbox/engine"
)

// rewriteSuffix marks a file that is to replace another one.
const rewriteSuffix = ".new"

// fingerprint identifies the tombstones that concern a file, in any order; 0 = none do.
func fingerprint(list []Forgotten, seg *segment) (sum uint64) {
	for _, f := range list {
		if f.UpTo > seg.covers.After {
			text, _ := json.Marshal(f) // strings and numbers
			sum += xxh3.Hash(text)
		}
	}
	return sum
}

// Sweep is SweepContext without a way to stop it.
func (s *Store) Sweep() error { return s.SweepContext(context.Background()) }

// SweepContext rewrites the files that have forgotten readings or damaged blocks. The manifest keeps its progress.
// It may run beside everything else.
func (s *Store) SweepContext(ctx context.Context) error {
	s.rewriting.Lock()
	defer s.rewriting.Unlock()
	v := s.View()
	if slices.ContainsFunc(v.recent, func(x *blockRef) bool { return concerning(v.forgotten, &x.head) != nil }) {
		s.Sync()()
	}
	var files []*segment
	s.locked(func() { files = slices.Clone(s.segments) })
	var errs []error
	for _, seg := range files {
		var was segment
		s.locked(func() { was = *seg })
		if was.swept == 0 || was.damaged || s.sweptWith != len(v.forgotten) {
			errs = append(errs, s.sweepFile(ctx, v, seg, &was))
		}
	}
	err := errors.Join(errs...)
	if err == nil {
		s.sweptWith = len(v.forgotten)
	}
	return err
}

// sweepFile applies the tombstones of a view to a file; was is a copy of it.
func (s *Store) sweepFile(ctx context.Context, v *View, seg, was *segment) error {
	swept := fingerprint(v.forgotten, was)
	if repaired := was.damaged && v.Whole() == nil; was.swept == swept && !repaired {
		return nil
	}
	s.disk.Lock()
	if seg == s.active {
		s.seal()
	}
	s.locked(func() { *was = *seg })
	s.disk.Unlock()
	dirty := was.damaged
	for _, x := range was.blocks {
		if dirty || concerning(v.forgotten, &x.head) == nil {
			continue
		}
		e, err := v.read(x)
		if err == nil {
			dirty, err = e.hasForgotten(v.forgotten)
		}
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
	}
	if dirty {
		return s.rewrite(ctx, v, seg, was.blocks)
	}
	s.disk.Lock()
	defer s.disk.Unlock()
	s.locked(func() { seg.swept = swept })
	return s.saveManifest()
}

func (s *Store) rewrite(ctx context.Context, v *View, seg *segment, blocks []*blockRef) error {
	out, err := newSegment(seg.path + rewriteSuffix)
	if err != nil {
		return err
	}
	for _, x := range blocks {
		e, err := v.read(x)
		if err == nil {
			e, err = e.filter(x.head.covers(), v.forgotten)
		}
		if err == nil {
			err = out.add(e)
		}
		if err = errors.Join(err, ctx.Err()); err != nil {
			out.discard()
			return err
		}
	}
	out.swept = fingerprint(v.forgotten, out)
	return s.replace(seg, out)
}

// replace puts a new file in the place of an old one, unless retention has dropped that meanwhile.
func (s *Store) replace(old, with *segment) error {
	err := with.file.Sync()
	s.disk.Lock()
	defer s.disk.Unlock()
	at := slices.Index(s.segments, old)
	if err == nil && at >= 0 {
		err = s.saveManifest() // it takes over the absences that a backup's file lists
	}
	if err == nil && at >= 0 {
		err = os.Rename(with.path, old.path)
	}
	if err != nil || at < 0 {
		with.discard()
		return err
	}
	with.path = old.path
	s.locked(func() {
		if s.segments[at] = with; len(with.blocks) == 0 {
			s.segments = slices.Delete(s.segments, at, at+1)
			with.discard()
		}
		s.reindex()
	})
	return s.saveManifest() // syncs the folder too
}

// view decodes a block for one read.
func (e *encoded) view(forgotten []Forgotten) (*View, error) {
	b, err := e.decode()
	return &View{recent: []*blockRef{{head: e.head, memory: b}}, forgotten: forgotten}, err
}

// hasForgotten decodes only the columns of the keys.
func (e *encoded) hasForgotten(list []Forgotten) (bool, error) {
	if concerning(list, &e.head) == nil {
		return false, nil
	}
	v, err := e.view(list)
	if err != nil {
		return false, err
	}
	left := 0
	err = v.Rows(Ask{Columns: []string{}}, func(b *engine.StreamBatch) error {
		left += b.Rows.Len
		return nil
	})
	return left != readings(e.head.streams), err
}

// filter cuts a block down to the entries of a gap that it overlaps, and removes forgotten readings. If the gap ends
// with entries of Raft's own, the entry behind them stays: it proves that they have no readings.
func (e encoded) filter(g Gap, forgotten []Forgotten) (encoded, error) {
	if g.contains(e.head.covers()) {
		if dirty, err := e.hasForgotten(forgotten); !dirty || err != nil {
			return e, err
		}
	}
	v, err := e.view(forgotten)
	if err != nil {
		return e, err
	}
	out := newBlock()
	out.after = max(e.head.after, g.After)
	out.complete = out.after == 0
	err = v.Entries(Ask{After: out.after}, func(in *engine.Input) error {
		if out.add(in, make([][]byte, len(in.Batches))); in.Index >= g.UpTo {
			return errEnough
		}
		return nil
	})
	if err != nil {
		return e, err
	}
	for _, t := range v.at(0).memory.tables {
		if t.index > out.after && t.index <= out.last() {
			out.tables = append(out.tables, t)
		}
	}
	return out.encoded()
}
