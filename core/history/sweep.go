package history

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"

	"github.com/zeebo/xxh3"

	"signalbox/engine"
)

// A tombstone (Forgotten) only hides readings from views. A sweep removes them from the disk, by rewriting each file
// that has some. It also rewrites damaged files. Each file remembers the fingerprint of the tombstones with which it
// was last swept, so that it is not read again until there are new ones.

// rewriteSuffix marks a file that is to replace another one.
const rewriteSuffix = ".new"

// fingerprint hashes the tombstones that can apply to a file, regardless of their order. It returns 0 if there are
// none.
func fingerprint(list []Forgotten, seg *segment) (sum uint64) {
	for _, f := range list {
		if f.UpTo > seg.covers.After {
			text, _ := json.Marshal(f) // cannot fail for strings and numbers
			sum += xxh3.Hash(text)
		}
	}
	return sum
}

// Sweep rewrites the files that have forgotten readings or damaged blocks. The manifest records its progress. It
// may run concurrently with all other methods.
func (s *Store) Sweep(ctx context.Context) error {
	s.rewriting.Lock()
	defer s.rewriting.Unlock()

	// Only files are swept, so first write out the blocks in memory that may have forgotten readings.
	v := s.View()
	if slices.ContainsFunc(v.recent, func(x *blockRef) bool { return tombstonesFor(v.forgotten, &x.head) != nil }) {
		s.Sync()()
	}

	var files []*segment
	s.locked(func() {
		for _, seg := range s.segments {
			if seg.damaged || int(seg.applied.Load()) < len(v.forgotten) {
				files = append(files, seg)
			}
		}
	})

	var err error
	for _, seg := range files {
		err = cmp.Or(ctx.Err(), err, s.sweepFile(ctx, v, seg))
	}
	return err
}

// toSweep returns the blocks of a file, and reports whether the file is due for a sweep. It is due if its fingerprint
// differs from swept, which is that of the view's tombstones, or if it is damaged and the view has no holes left. A
// file that is due is sealed.
func (s *Store) toSweep(v *View, seg *segment, swept uint64) (blocks []*blockRef, damaged, due bool) {
	s.disk.Lock()
	defer s.disk.Unlock()

	s.locked(func() {
		blocks = seg.blocks
		damaged = seg.damaged
		if seg.swept == swept {
			seg.markSwept(v.forgotten, swept)
		}
	})

	repaired := damaged && v.Whole() == nil
	due = seg.swept != swept || repaired
	if due && seg == s.active {
		s.seal()
	}
	return blocks, damaged, due
}

// sweepFile rewrites a file if it is due and has damage or forgotten readings. A file that turns out to be clean is
// only marked as swept.
func (s *Store) sweepFile(ctx context.Context, v *View, seg *segment) error {
	swept := fingerprint(v.forgotten, seg)
	blocks, dirty, due := s.toSweep(v, seg, swept)
	if !due || ctx.Err() != nil {
		return ctx.Err()
	}

	for _, x := range blocks {
		if dirty || v.tombstones(x) == nil {
			continue
		}
		var err error
		dirty, err = hasForgotten(&x.head, v.tombstones(x), func(a *Ask) (*block, error) { return v.block(x, a) })
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
	}
	if dirty {
		return s.rewrite(seg, v, func(out *segment) error { return v.copy(ctx, blocks, out) })
	}

	s.disk.Lock()
	defer s.disk.Unlock()
	s.locked(func() { seg.markSwept(v.forgotten, swept) })
	return s.saveManifest()
}

// copy writes the blocks to out, without forgotten readings.
func (v *View) copy(ctx context.Context, blocks []*blockRef, out *segment) error {
	for _, x := range blocks {
		e, err := v.filtered(x, x.head.covers())
		if err == nil {
			err = out.add(e)
		}
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// rewrite replaces a file by the blocks that fill writes. fill must apply the tombstones of v.
func (s *Store) rewrite(seg *segment, v *View, fill func(*segment) error) error {
	s.unlink(seg.path + rewriteSuffix)
	out, err := newSegment(seg.path + rewriteSuffix)
	if err != nil {
		return err
	}
	if err := fill(out); err != nil {
		out.discard()
		return err
	}
	out.markSwept(v.forgotten, fingerprint(v.forgotten, out))
	return s.replace(seg, out)
}

// replace puts a new file in the place of an old one, unless retention has dropped the old one in the meantime.
func (s *Store) replace(old, with *segment) error {
	err := s.fsync(with.file)

	s.disk.Lock()
	defer s.disk.Unlock()

	at := slices.Index(s.segments, old)
	if err == nil && at >= 0 {
		// The manifest must have the absences in the trailer of a backup file before that file is replaced.
		err = s.saveManifest()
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
		s.segments[at] = with
		if len(with.blocks) == 0 {
			s.segments = slices.Delete(s.segments, at, at+1)
			with.discard()
		}
		s.reindex()
	})
	return s.saveManifest() // also syncs the directory
}

// view decodes the block, and returns a view that has only this block, for a single read.
func (e *encoded) view(a *Ask, forgotten []Forgotten) (*View, error) {
	b, err := e.decode(a.withKeys(forgotten))
	return viewOf(&e.head, b, forgotten), err
}

func viewOf(h *head, b *block, forgotten []Forgotten) *View {
	return &View{recent: []*blockRef{{head: *h, memory: b}}, forgotten: forgotten}
}

// hasForgotten reports whether any of the tombstones matches a reading of a block. It asks decode only for the columns
// that they need.
func hasForgotten(h *head, list []Forgotten, decode func(*Ask) (*block, error)) (bool, error) {
	if tombstonesFor(list, h) == nil {
		return false, nil
	}

	a := Ask{Columns: []string{}, noFrontiers: true}
	b, err := decode(a.withKeys(list))
	if err != nil {
		return false, err
	}

	// Merged leaves out forgotten readings, so the block has some if fewer are left than its head counts.
	left := 0
	err = viewOf(h, b, list).Merged(a, &Stride{}, func(in *engine.Input) error {
		for i := range in.Batches {
			left += in.Batches[i].Rows.Len
		}
		return nil
	})
	return left != countReadings(h.streams), err
}

// filtered reads a block and applies filter with the view's tombstones.
func (v *View) filtered(x *blockRef, g Gap) (encoded, error) {
	e, err := v.read(x)
	if err != nil {
		return e, err
	}
	return e.filter(g, v.tombstones(x))
}

// filter reduces the block to the entries of g, which must overlap it, and removes forgotten readings.
func (e encoded) filter(g Gap, forgotten []Forgotten) (encoded, error) {
	if g.contains(e.head.covers()) {
		if dirty, err := hasForgotten(&e.head, forgotten, e.decode); !dirty || err != nil {
			return e, err
		}
	}

	// A whole columnar block can usually be purged column by column, which is faster than rebuilding it.
	if g.contains(e.head.covers()) && e.head.contents > 0 {
		if b, err := e.decode(&Ask{}); err == nil && b.purge(tombstonesFor(forgotten, &e.head)) {
			b.after = e.head.after
			b.complete = e.head.complete
			b.expired = e.head.expired
			return (&builder{block: b}).encodeLike(e)
		}
	}

	b := newBuilder(max(e.head.after, g.After))
	if err := b.take(e, g, forgotten); err != nil {
		return e, err
	}
	return b.encodeLike(e)
}

// encodeLike encodes the built block with the format and the sort keys of e.
func (b *builder) encodeLike(e encoded) (encoded, error) {
	if e.head.contents == 0 {
		return b.encoded()
	}

	c, _, err := openColumnar(bytes.NewReader(e.body), &e.head)
	if err != nil {
		return e, err
	}
	keys := map[string][]string{}
	for _, t := range c.sorted {
		keys[t.schema.Name] = t.keys
	}
	return b.columnar(func(stream string) []string { return keys[stream] }, len(e.body))
}
