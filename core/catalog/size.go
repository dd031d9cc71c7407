package catalog

import (
	"slices"
	"strings"

	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
	"signalbox/internal/yamlfile"
)

// These limits apply to the files of a proposed change. Each is checked before the step whose memory it bounds.
const (
	// MaxTextBytes bounds the SQL and YAML of one change, which are one entry of the log. It also bounds the YAML with
	// its aliases expanded.
	MaxTextBytes = 8 << 20
	// MaxFileBytes bounds a YAML file, because parsing takes over a hundred times its size.
	MaxFileBytes = 1 << 20
	// maxTemplates bounds the YAML strings of one change that have template actions. Each takes about 16 KiB.
	maxTemplates = 10_000
)

var errTooMuchText = errcode.Errorf(errcode.Invalid,
	"the SQL and the YAML have more than %d bytes (MaxTextBytes); apply them in several steps", MaxTextBytes)

// changeSize sums up the files of a change while they are read.
type changeSize struct {
	text      int // bytes in the files
	expanded  int // bytes in the keys and values of YAML, counting each use of an alias
	templates int // likewise, the strings that are templates
}

// read reads a file of at most limit bytes. name is the name of that limit.
func (s *changeSize) read(f File, limit int, name string) (ddl.File, error) {
	text, err := f.textUpTo(int64(limit) + 1)
	s.text += len(text)
	switch {
	case len(text) > limit:
		err = yamlfile.Position{File: f.Name, Line: 1, Col: 1}.Errorf(
			"the file is larger than the limit %s = %d bytes; split it into several files", name, limit)
	case s.text > MaxTextBytes:
		err = errTooMuchText
	}
	return ddl.File{Name: f.Name, Text: text}, err
}

// addExpanded counts YAML values, and everything in them.
func (s *changeSize) addExpanded(nodes []*yamlfile.Node) error {
	for _, n := range nodes {
		s.expanded += len(n.Text)
		if s.expanded > MaxTextBytes {
			return n.Errorf("with its aliases expanded, the YAML has more than MaxTextBytes = %d bytes; "+
				"repeat less, or apply it in several steps", MaxTextBytes)
		}

		if strings.Contains(n.Text, "{{") {
			s.templates++
		}
		if s.templates > maxTemplates {
			return n.Errorf("with its aliases expanded, the YAML has more than MaxTemplates = %d templates; "+
				"use fewer, or apply it in several steps", maxTemplates)
		}

		members := slices.Clip(n.List)
		for _, e := range n.Map {
			members = append(members, e.Key, e.Value)
		}
		if err := s.addExpanded(members); err != nil {
			return err
		}
	}
	return nil
}
