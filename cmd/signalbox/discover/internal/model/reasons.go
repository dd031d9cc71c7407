package model

import (
	"fmt"
	"strings"

	"signalbox/edge/decode"
)

// ExplainFault returns the cause of a decoding fault, as a clause, followed by its remedy and its detail.
func ExplainFault(reason decode.Reason, detail string) string {
	cause, remedy := ExplainReason(reason)
	return fmt.Sprintf("%s. %s. (Detail: %s)", cause, remedy, PlainDetail(detail))
}

// PlainDetail rewords a detail of the decoder for display. The original is stored in $rejected, where queries match it.
func PlainDetail(detail string) string { return plainPhrases.Replace(detail) }

var plainPhrases = strings.NewReplacer(
	", and not ", " instead of ",
	" as values says", " (the mapping's `values` setting)",
	": nobody knows which ones", ", so it is unknown which are missing",
	"nobody knows which are", "it is unknown which are",
	"nobody knows how far the values are apart", "the sample interval is unknown",
	" is not there, or null", " is missing or null",
	", and no whole number", ", which is not an integer",
	"this is JSON: the mapping of ", "the payload is JSON, but line protocol is expected on ",
	" needs format: json, stream and columns", "",
	"not JSON: plain text needs format text, csv, pairs or line_protocol", "the payload is plain text, not JSON",
)

// ExplainReason returns the cause of a decoding fault, as a clause, and its remedy, as a sentence.
func ExplainReason(reason decode.Reason) (cause, remedy string) {
	const fix = "Fix the device, or "
	switch reason {
	case decode.Malformed:
		return "the payload does not have the format or length that the mapping expects",
			"If you need such messages, add a mapping for their format to edge.yaml"
	case decode.Oversized:
		return "the payload exceeds the size limit", "To accept it, raise max_bytes of the mapping in edge.yaml"
	case decode.WrongType:
		return "a value cannot be converted for its column", fix + "correct that column's type or path in edge.yaml"
	case decode.Missing:
		return "the message does not have the values that the mapping expects",
			fix + "adapt the mapping in edge.yaml to such messages"
	case decode.NoTime:
		return "the timestamp is missing or invalid", fix + "correct the mapping's `time` setting in edge.yaml"
	case decode.OtherUnit:
		return "the timestamp has another unit than the mapping declares", "Correct time.unit in edge.yaml"
	case decode.WrongClock, decode.RepeatedTime:
		return "the device's clock seems wrong", "Set that clock, or enable NTP"
	case decode.Retained:
		return "a retained message without a timestamp may be outdated",
			"Set retained: keep on the mapping in edge.yaml to store such messages, or retained: skip to ignore them"
	case decode.NoMapping:
		return "no mapping matches the topic", "If you need the topic, add a mapping for it to edge.yaml"
	case decode.NoBirth:
		return "the Sparkplug node has not announced its metric names yet", "If this persists, restart that node"
	case decode.WrongTopic:
		return "the mapping's format cannot read messages of this topic",
			"Correct the mapping's topic or format in edge.yaml"
	case decode.Unread:
		return "it has no readings, and neither had any earlier message of its mapping",
			"Check the mapping's format and paths in edge.yaml"
	case "empty_level":
		return "a topic level is empty, so devices may be mixed up",
			"Fix the device's topic, or set empty: reject on the column in edge.yaml to discard such readings"
	}
	return "the content does not fit the mapping", fix + "correct the mapping in edge.yaml (see docs/mapping.md)"
}
