package up

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	"signalbox/cmd/signalbox/discover"
	"signalbox/edge/decode"
)

// edition is a fingerprint of one version of edge.yaml. Comparing two editions shows which notices an edit may have
// fixed, and which it has nothing to do with. It is stored in watched.json.
type edition struct {
	File  string // the file's stamp, which changes with every save
	Whole string // hash of the file's text

	// Parts has a hash for each mapping that reads a part of a stream. Its keys are STREAM.PART, where PART is a
	// column, a column followed by withoutPathSuffix, discover.AnyPart for the whole mapping, or discover.ItsRows for
	// its choice of rows.
	Parts map[string][]string
}

// withoutPathSuffix is the suffix of the keys in Parts whose hashes cover how a column is read, but not its path (from).
const withoutPathSuffix = " but its path"

func editionOf(stamp string, text []byte, mappings []decode.Mapping) edition {
	e := edition{File: stamp, Whole: hashOf(text), Parts: map[string][]string{}}
	for _, m := range mappings {
		note := func(part string, of decode.Mapping) {
			e.Parts[m.Stream+"."+part] = append(e.Parts[m.Stream+"."+part], mappingHash(of))
		}
		note(discover.AnyPart, m)
		rows := rowsOf(m)
		note(discover.ItsRows, rows)

		for i, c := range m.Columns {
			rows.Columns = m.Columns[i : i+1]
			note(c.Name, rows)
			c.From = ""
			rows.Columns = []decode.Column{c}
			note(c.Name+withoutPathSuffix, rows)
		}
	}
	return e
}

// rowsOf reduces a mapping to the settings that select and parse its rows, and so apply to all its columns.
func rowsOf(m decode.Mapping) decode.Mapping {
	return decode.Mapping{Topic: m.Topic, Format: m.Format, Separator: m.Separator, Encoding: m.Encoding, Rows: m.Rows, Where: m.Where,
		Schema: m.Schema, SchemaText: m.SchemaText, Message: m.Message}
}

// mappingHash hashes a mapping without the names and constant values of its columns, so that renaming a device does not
// count as an edit.
func mappingHash(m decode.Mapping) string {
	m.Columns = slices.Clone(m.Columns)
	for i := range m.Columns {
		m.Columns[i].Names = nil
		m.Columns[i].Value = ""
	}
	return hashOf(m)
}

func hashOf(v any) string {
	text, _ := json.Marshal(v) // a valid configuration has no NaN
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

// edited returns a function that reports whether a column is read differently in e than in before. If before has no
// hash for the column, the stream's whole mappings are compared. Saving the file unchanged counts as an edit of
// everything, which is how the user dismisses notices. New device names and additional mappings do not count.
func (e edition) edited(before edition) discover.Edit {
	differs := func(part string) bool {
		return slices.ContainsFunc(before.Parts[part], func(hash string) bool { return !slices.Contains(e.Parts[part], hash) })
	}

	return func(stream, column string) bool {
		part := stream + "." + column
		switch {
		case before.Parts[stream+"."+discover.AnyPart] == nil: // line protocol, whose mappings name no stream
			part = "." + discover.AnyPart
		case before.Parts[part] == nil:
			part = stream + "." + discover.AnyPart
		}
		savedUnchanged := e.File != before.File && e.Whole == before.Whole
		return differs(part) || savedUnchanged
	}
}

// editedIgnoringPaths is like edited, for notices about the values of readings, but ignores a change of a column's
// path. A column may get a second path for the sake of another device, so only the next readings show whether the path
// has fixed anything.
func (e edition) editedIgnoringPaths(before edition) discover.Edit {
	edited := e.edited(before)
	return func(stream, column string) bool {
		if before.Parts[stream+"."+column+withoutPathSuffix] != nil {
			column += withoutPathSuffix
		}
		return edited(stream, column)
	}
}

// added returns the topics of those mappings that e did not have. Here e is the older edition, and mappings are the
// current ones. With toOldStreams, it returns only the mappings that may take messages from an older mapping of the
// same stream. A fallback mapping takes none.
func (e edition) added(mappings []decode.Mapping, toOldStreams bool) decode.Topics {
	had := func(m decode.Mapping) bool {
		return slices.Contains(e.Parts[m.Stream+"."+discover.ItsRows], mappingHash(rowsOf(m)))
	}

	var list []string
	for _, m := range mappings {
		if had(m) {
			continue
		}
		isOldOfStream := func(o decode.Mapping) bool { return o.Stream == m.Stream && had(o) }
		if !toOldStreams || (!m.Fallback && slices.ContainsFunc(mappings, isOldOfStream)) {
			list = append(list, m.Topic)
		}
	}

	topics, _ := decode.ParseTopics(list) // the configuration is valid
	return topics
}
