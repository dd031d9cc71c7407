package outbox

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"signalbox/engine/column/codec"
	"signalbox/sinks"
)

const snapshotVersion = 1

// A snapshot is the length of its head, the head, and the bytes of the segments. The head ends with optional sections,
// each of which begins with a tag. With n definitions, tag i < n has the device columns and the retention of definition
// i, and tag n+i has its storageFields. The tags of the other sections are 2n plus one of the following.
const (
	sectionGaps = iota
	sectionPolicy
	sectionRoutes
	sectionOwnedRows
	sectionMaxAge
	sectionEndpoints
)

// sectionTag returns the tag of one of the sections above.
func (o *Outbox) sectionTag(section int) uint64 { return uint64(2*len(o.defs) + section) }

// Frozen is a point-in-time copy that is written while Apply continues.
type Frozen struct {
	head   []byte
	chunks []chunk
}

// Freeze captures definitions, cursors and everything not yet acknowledged; it copies no rows.
func (o *Outbox) Freeze() *Frozen {
	o.mu.Lock()
	defer o.mu.Unlock()

	f := &Frozen{}
	h := []byte{snapshotVersion}
	for _, v := range []uint64{o.end, o.trimmed, o.dropped} {
		h = binary.AppendUvarint(h, v)
	}
	h = binary.AppendUvarint(h, uint64(len(o.cursors)))
	for _, c := range o.cursors {
		h = binary.AppendUvarint(codec.AppendString(h, c.Name), c.UpTo)
	}
	h = o.appendDefs(h)
	h = f.addSegments(f.addSegments(h, &o.rows), &o.alerts)

	for i, d := range o.defs { // from feature level 3
		if len(d.Device) > 0 || d.Retention != 0 {
			h = appendStrings(binary.AppendUvarint(h, uint64(i)), d.Device)
			h = binary.AppendVarint(h, int64(d.Retention))
		}
	}
	for i, d := range o.defs { // from feature level 4
		if len(d.Edits) > 0 || d.EventTime.Column != "" || d.CompressAfter != 0 {
			h = appendStorage(binary.AppendUvarint(h, uint64(len(o.defs)+i)), &d)
		}
	}

	if o.tracksGaps { // from feature level 5
		h = f.addSegments(binary.AppendUvarint(h, o.sectionTag(sectionGaps)), &o.deletions)
		h = codec.Appended(h, o.gapFields)
	}
	if o.policyMaxBytes != 0 { // from feature level 6
		h = codec.Appended(binary.AppendUvarint(h, o.sectionTag(sectionPolicy)), o.policyFields)
	}
	if slices.ContainsFunc(o.defs, hasDestinations) { // from feature level 7
		h = codec.Appended(binary.AppendUvarint(h, o.sectionTag(sectionRoutes)), o.routeFields)
	}
	if slices.ContainsFunc(o.defs, hasOwnedFields) { // from feature level 8
		h = codec.Appended(binary.AppendUvarint(h, o.sectionTag(sectionOwnedRows)), o.ownedFields)
	}
	if slices.ContainsFunc(o.defs, hasMaxAge) { // from feature level 8
		h = codec.Appended(binary.AppendUvarint(h, o.sectionTag(sectionMaxAge)), o.maxAgeFields)
	}
	if slices.ContainsFunc(o.defs, hasEndpoint) { // from feature level 9
		h = codec.Appended(binary.AppendUvarint(h, o.sectionTag(sectionEndpoints)), o.endpointFields)
	}

	f.head = h
	return f
}

// addSegments appends the count and the sizes of a log's segments to head, and keeps their bytes for Write.
func (f *Frozen) addSegments(head []byte, l *log) []byte {
	head = binary.AppendUvarint(head, uint64(len(l.segs)))
	for _, s := range l.segs {
		head = binary.AppendUvarint(head, uint64(s.size))
		f.chunks = append(f.chunks, s.chunk(0, s.size))
	}
	return head
}

func appendStorage(dst []byte, t *sinks.Table) []byte {
	return codec.Appended(dst, func(f *codec.Fields) { storageFields(f, t) })
}

// storageFields encodes or decodes what feature.StoredResults adds to a definition.
func storageFields(f *codec.Fields, t *sinks.Table) {
	t.Edits.Fields(f)
	f.Pass(&t.EventTime.Column, (*int64)(&t.EventTime.Period), &t.AwaitsRetention)
	f.Pass(&t.FixedTime, (*int64)(&t.CompressAfter))
}

func (o *Outbox) appendDefs(h []byte) []byte {
	h = binary.AppendUvarint(h, uint64(len(o.defs)))
	for i, d := range o.defs {
		h = codec.AppendBool(codec.AppendString(h, d.Name), o.current[d.Name] == i)
		h = codec.AppendSchema(h, d.Schema)
		h = appendStrings(appendStrings(h, d.Key), d.Entity)
		h = codec.AppendBool(codec.AppendString(h, d.Time), d.AppendOnly)
	}
	return h
}

func appendStrings(dst []byte, ss []string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(ss)))
	for _, s := range ss {
		dst = codec.AppendString(dst, s)
	}
	return dst
}

func readStrings(r *codec.Reader) []string {
	var out []string
	for range r.Count() {
		out = append(out, r.String())
	}
	return out
}

// Write writes the copy.
func (f *Frozen) Write(w io.Writer) error {
	if _, err := w.Write(binary.LittleEndian.AppendUint64(nil, uint64(len(f.head)))); err != nil {
		return err
	}
	if _, err := w.Write(f.head); err != nil {
		return err
	}
	for _, s := range f.chunks {
		b, err := s.bytes()
		if err != nil {
			return err
		}
		if _, err := w.Write(b); err != nil {
			return err
		}
	}
	return nil
}

// Release frees the segments that the copy holds.
func (f *Frozen) Release() {
	release(f.chunks)
	f.chunks = nil
}

const maxSnapshotHead = 64 << 20

// Load fills an empty outbox from what Frozen.Write has written.
func (o *Outbox) Load(in io.Reader) error {
	var n [8]byte
	if _, err := io.ReadFull(in, n[:]); err != nil {
		return fmt.Errorf("outbox: snapshot: %w", err)
	}
	size := binary.LittleEndian.Uint64(n[:])
	if size > maxSnapshotHead {
		return fmt.Errorf("outbox: snapshot: %w: head of %d bytes", codec.ErrCorrupt, size)
	}
	head := make([]byte, size)
	if _, err := io.ReadFull(in, head); err != nil {
		return fmt.Errorf("outbox: snapshot: %w", err)
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	r := codec.NewReader(head, "outbox snapshot")
	if v := r.Byte(); v != snapshotVersion {
		r.Fail("version %d, this program reads %d", v, snapshotVersion)
	}
	o.end = r.Uvarint()
	o.trimmed = r.Uvarint()
	o.dropped = r.Uvarint()
	for range r.Count() {
		o.cursors = append(o.cursors, Cursor{Name: r.String(), UpTo: r.Uvarint()})
	}
	o.loadDefs(r)

	for _, l := range []*log{&o.rows, &o.alerts} {
		for range r.Count() {
			if err := o.loadSegment(l, in, r); err != nil {
				return err
			}
		}
	}

	for r.Err() == nil && r.Left() > 0 {
		if err := o.loadSection(in, r); err != nil {
			return err
		}
	}
	return r.End()
}

// loadSection reads one optional section of the head from r, and its segments from in.
func (o *Outbox) loadSection(in io.Reader, r *codec.Reader) error {
	switch tag, defs := r.Uvarint(), uint64(len(o.defs)); {
	case tag < defs:
		o.defs[tag].Device = readStrings(r)
		o.defs[tag].Retention = time.Duration(r.Varint())
	case tag < 2*defs:
		storageFields(&codec.Fields{R: r}, &o.defs[tag-defs])
	case tag == o.sectionTag(sectionGaps) && !o.tracksGaps:
		o.tracksGaps = true
		for range r.Count() {
			if err := o.loadSegment(&o.deletions, in, r); err != nil {
				return err
			}
		}
		o.gapFields(&codec.Fields{R: r})
	case tag == o.sectionTag(sectionPolicy) && o.policyMaxBytes == 0:
		o.policyFields(&codec.Fields{R: r})
	case tag == o.sectionTag(sectionRoutes):
		o.routeFields(&codec.Fields{R: r})
	case tag == o.sectionTag(sectionOwnedRows):
		o.ownedFields(&codec.Fields{R: r})
	case tag == o.sectionTag(sectionMaxAge):
		o.maxAgeFields(&codec.Fields{R: r})
	case tag == o.sectionTag(sectionEndpoints):
		o.endpointFields(&codec.Fields{R: r})
	default:
		r.Fail("device columns of table %d of %d", tag, len(o.defs))
	}
	return nil
}

func (o *Outbox) loadDefs(r *codec.Reader) {
	for i := range r.Count() {
		t := sinks.Table{Name: r.String()}
		if r.Bool() {
			o.current[t.Name] = i
		}
		t.Schema = r.Schema()
		t.Key = readStrings(r)
		t.Entity = readStrings(r)
		t.Time = r.String()
		t.AppendOnly = r.Bool()
		o.defs = append(o.defs, t)
	}
}

// loadSegment reads the size of a segment from r and its bytes from in, and appends the segment to l.
func (o *Outbox) loadSegment(l *log, in io.Reader, r *codec.Reader) error {
	size := r.Uvarint()
	if err := r.Err(); err != nil {
		return err
	}
	if size > math.MaxInt64 {
		return fmt.Errorf("outbox: snapshot: %w: segment of %d bytes", codec.ErrCorrupt, size)
	}

	// An entry's output stays in one segment however large it is, so the size cannot be checked against a limit. The
	// buffer grows only with the bytes that are actually read.
	var buf bytes.Buffer
	buf.Grow(int(min(size, uint64(o.opts.SegmentBytes)+bytes.MinRead)))
	if _, err := io.CopyN(&buf, in, int64(size)); err != nil {
		return fmt.Errorf("outbox: snapshot: %w", err)
	}

	// Rebuild the marks from the headers of the records.
	b := buf.Bytes()
	s := &segment{buf: b}
	for at := 0; at < len(b); {
		if len(b)-at < recordHead {
			return fmt.Errorf("outbox: snapshot: %w: record ends early", codec.ErrCorrupt)
		}
		n := int(binary.LittleEndian.Uint32(b[at:]))
		index := binary.LittleEndian.Uint64(b[at+8:])
		at += recordHead + n
		if at > len(b) {
			return fmt.Errorf("outbox: snapshot: %w: record ends early", codec.ErrCorrupt)
		}
		s.note(index, at)
	}

	l.segs = append(slices.Clip(l.segs), s)
	l.bytes += int64(s.size)
	o.spill()
	return nil
}
