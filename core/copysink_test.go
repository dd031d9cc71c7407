package core_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
)

// copySink is a memorySink that is filled from another node's copy, like an embedded database.
type copySink struct{ memorySink }

func (s *copySink) CopyTo(_ context.Context, path string, at func() error) (uint64, error) {
	s.place.mu.Lock()
	defer s.place.mu.Unlock()
	if at != nil {
		if err := at(); err != nil {
			return 0, err
		}
	}
	b, err := json.Marshal(s.place.image())
	if err != nil {
		return 0, err
	}
	return s.place.upTo, os.WriteFile(path, b, 0o600)
}

func (s *copySink) Install(_ context.Context, path string) (uint64, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	var im image
	if err := json.Unmarshal(b, &im); err != nil {
		return 0, err
	}
	s.place.mu.Lock()
	defer s.place.mu.Unlock()
	if im.UpTo < s.place.upTo {
		return 0, fmt.Errorf("a copy up to %d, older than what is here", im.UpTo)
	}
	s.place.rows = map[string]map[[16]byte]stored{}
	for _, r := range im.Rows {
		if s.place.rows[r.Table] == nil {
			s.place.rows[r.Table] = map[[16]byte]stored{}
		}
		s.place.rows[r.Table][r.ID] = stored{r.Revision, r.Row, r.Deleted}
	}
	s.place.upTo = im.UpTo
	return im.UpTo, nil
}

type image struct {
	UpTo uint64
	Rows []imageRow
}

type imageRow struct {
	Table    string
	ID       [16]byte
	Revision uint32
	Row      string
	Deleted  bool
}

func (p *place) image() image {
	im := image{UpTo: p.upTo}
	for name, t := range p.rows {
		for id, r := range t {
			im.Rows = append(im.Rows, imageRow{name, id, r.revision, r.row, r.deleted})
		}
	}
	slices.SortFunc(im.Rows, func(a, b imageRow) int {
		return strings.Compare(a.Table+string(a.ID[:]), b.Table+string(b.ID[:]))
	})
	return im
}

// dump is every row of a table, in order.
func dump(p *place, table string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	var out strings.Builder
	for _, r := range p.image().Rows {
		if r.Table == table {
			fmt.Fprintf(&out, "%x %d %s\n", r.ID, r.Revision, r.Row)
		}
	}
	return out.String()
}
