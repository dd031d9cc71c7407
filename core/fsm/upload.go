package fsm

import (
	"encoding/binary"
	"fmt"
	"slices"

	"signalbox/core/history/packed"
	"signalbox/edge/wire"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// upload collects the parts of an Upload until an item uses them. They hold the rows of a static table, a command of
// row changes, or the state or result rows of a backfill.
type upload struct {
	Upload
	parts []part
	bytes int // the uncompressed size of all parts
}

// part is one chunk of an upload. It is kept compressed, because a large table is in memory twice while it is replaced.
type part struct {
	packed []byte // nil until the chunk has arrived
	size   int    // uncompressed bytes
	rows   int    // the number of rows, as a capacity hint; meaningless if the chunk holds something else
}

func newPart(text []byte) part {
	rows := codec.NewReader(text, "chunk").Uvarint()
	return part{packed.Pack(text), len(text), int(min(rows, uint64(len(text))))}
}

// text returns the uncompressed bytes of the part.
func (p *part) text() []byte {
	text, err := packed.Text(p.packed)
	if err != nil {
		panic(fmt.Errorf("fsm: an upload: %w", err))
	}
	return text
}

// dropUpload frees an upload, if it exists.
func (s *state) dropUpload(u Upload) {
	s.uploads = slices.DeleteFunc(s.uploads, func(x upload) bool { return x.Upload == u })
}

func (s *state) findUpload(u Upload) int {
	return slices.IndexFunc(s.uploads, func(x upload) bool { return x.Upload == u })
}

// applyChunk stores one part of an upload. A part that is sent again replaces the earlier copy.
func (m *Machine) applyChunk(d []byte) error {
	var c chunk
	if err := wire.ReadRecord(d, "chunk", &c); err != nil {
		return err
	}

	u := c.Upload
	n := c.part
	rows := c.rows
	if len(rows) > MaxChunkBytes+4096 || n >= u.Parts || u.Parts > MaxTableBytes/1024 {
		return fmt.Errorf("chunk %d of %d with %d bytes: out of bounds", n, u.Parts, len(rows))
	}

	s := m.st
	i := s.findUpload(u)
	if i < 0 {
		if s.uploadsFull() {
			s.uploads = slices.Delete(s.uploads, 0, 1)
		}
		s.uploads = append(s.uploads, upload{Upload: u, parts: make([]part, u.Parts)})
		i = len(s.uploads) - 1
	}

	up := &s.uploads[i]
	if up.bytes+len(rows)-up.parts[n].size > MaxTableBytes {
		return fmt.Errorf("static table %s is larger than %d bytes", u.Table, MaxTableBytes)
	}
	up.bytes += len(rows) - up.parts[n].size
	up.parts[n] = newPart(rows)
	return nil
}

// uploadsFull reports whether a new upload must evict the oldest one. From feature level 3 there may be more than
// MaxUploads while they are small, because one change may bring any number of static tables.
func (s *state) uploadsFull() bool {
	const maxSmallUploads = 4096
	bytes := int64(0)
	for _, u := range s.uploads {
		bytes += int64(u.bytes)
	}
	roomy := s.features().Has(feature.SmallUploads) && len(s.uploads) < maxSmallUploads && bytes < 2*MaxTableBytes
	return len(s.uploads) >= MaxUploads && !roomy
}

// uploadedRows decodes the parts of an upload into one batch. From feature level 2 on, it frees the upload even if the
// change then fails, so that the rows are never in memory twice.
func (s *state) uploadedRows(u Upload, schema *column.Schema) (*column.Batch, error) {
	parts, err := s.partsOf(u, schema)
	if err != nil {
		return nil, err
	}
	if s.features().Has(feature.ReleasedUploads) {
		s.dropUpload(u)
	}
	return assemble(u, parts, schema)
}

// partsOf returns a copy of the list of an upload's parts, if all have come.
func (s *state) partsOf(u Upload, schema *column.Schema) ([]part, error) {
	i := s.findUpload(u)
	switch {
	case schema == nil:
		return nil, fmt.Errorf("static table %s is not declared: CREATE TABLE %s (...) first", u.Table, u.Table)
	case i < 0:
		return nil, fmt.Errorf("static table %s: no such upload, start again", u.Table)
	}

	parts := s.uploads[i].parts
	for n, p := range parts {
		if p.packed == nil {
			return nil, fmt.Errorf("static table %s: part %d of %d is missing", u.Table, n, u.Parts)
		}
	}
	return slices.Clone(parts), nil
}

// assemble decodes parts into one batch. It clears each element of parts once that is decoded, to free the memory
// early.
func assemble(u Upload, parts []part, schema *column.Schema) (*column.Batch, error) {
	size := 0
	for _, p := range parts {
		size += p.rows
	}

	all := column.NewBatch(schema, size)
	for n := range parts {
		r := codec.NewReader(parts[n].text(), "chunk of "+u.Table)
		rows := r.Rows(schema)
		if err := r.End(); err != nil {
			return nil, err
		}
		all.Extend(rows)
		parts[n] = part{}
	}
	return all, nil
}

// takeUpload returns the uncompressed parts of a complete upload, and frees the upload.
func (s *state) takeUpload(u Upload) (texts [][]byte, err error) {
	i := s.findUpload(u)
	if i < 0 || slices.ContainsFunc(s.uploads[i].parts, func(p part) bool { return p.packed == nil }) {
		return nil, errcode.Errorf(errcode.Unavailable,
			"what the new tables have learnt is not all here: others apply at the same time; try again")
	}
	for _, p := range s.uploads[i].parts {
		texts = append(texts, p.text())
	}
	s.dropUpload(u)
	return texts, nil
}

// uploadPieces encodes uploads for a snapshot. It returns pieces to be written in order, the first of which begins with
// b.
func uploadPieces(b []byte, us []upload) [][]byte {
	var out [][]byte
	b = binary.AppendUvarint(b, uint64(len(us)))
	for _, u := range us {
		b = wire.AppendRecord(b, &u.Upload)
		for _, p := range u.parts {
			b = binary.AppendUvarint(codec.AppendBool(b, p.packed != nil), uint64(p.size))
			out = append(out, b)
			if p.packed != nil {
				out = append(out, p.text())
			}
			b = nil
		}
	}
	return append(out, b)
}

// readUploads decodes what uploadPieces has written.
func readUploads(r *codec.Reader) (out []upload) {
	for range r.Count() {
		u := upload{Table: r.String(), ID: r.Hash(), Parts: r.Int()}
		for range u.Parts {
			if r.Err() != nil {
				return nil
			}
			p := part{}
			if there, text := r.Bool(), r.Bytes(); there {
				p = newPart(text)
			}
			u.parts = append(u.parts, p)
			u.bytes += p.size
		}
		out = append(out, u)
	}
	return out
}
