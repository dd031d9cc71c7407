// Package payload holds parsed messages and the statistics of their fields.
package payload

import (
	"strings"

	"signalbox/edge/decode"
)

// As parses the sample in the given format.
func (s Sample) As(format, separator string) Sample {
	s.Format.Name = format
	s.Format.Separator = separator
	s.Docs, _ = decode.Look(format, separator, s.Format.Encoding, s.Format.Header, s.Payload)
	if format == "csv" && !s.Format.Header {
		line := decode.Value{Kind: decode.Text, Key: s.Topic, Text: strings.TrimSpace(string(s.Payload))}
		SplitNumberLists(&line)
		if len(s.Docs) == 1 && len(line.Members) == len(s.Docs[0].Members) {
			s.Docs[0].Members = line.Members
		}
	}
	return s
}
