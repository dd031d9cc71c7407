// Package payload holds parsed messages and the statistics of their fields.
package payload

import (
	"strings"

	"signalbox/edge/decode"
)

func (s Sample) As(format, separator string) Sample {
	s.Format.Name, s.Format.Separator = format, separator
	s.Docs, _ = decode.Look(format, separator, s.Format.Encoding, s.Format.Header, s.Payload)
	if at := (decode.Value{Kind: decode.Text, Key: s.Topic, Text: strings.TrimSpace(string(s.Payload))}); format ==
		"csv" && !s.Format.Header {
		if SplitNumberLists(&at); len(s.Docs) == 1 && len(at.Members) == len(s.Docs[0].Members) {
			s.Docs[0].Members = at.Members
		}
	}
	return s
}
