package decode

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"signalbox/edge/decode/marker"
	"signalbox/edge/decode/sparkplug"
)

// This file counts the messages that match a mapping but produce no readings.

const (
	sparkplugTopics = "format sparkplug reads only topics such as spBv1.0/GROUP/NDATA/NODE and " +
		"spBv1.0/GROUP/DDATA/NODE/DEVICE; for another layout, use format protobuf with a schema, or format json"
	sparkplugCommands = "format sparkplug skips commands (NCMD, DCMD); to store them, use format protobuf with a schema"
)

// Warning explains why the mapping's format can read no message of its topic. It returns "" if there is no such
// problem.
func (m *Mapping) Warning() string {
	p, err := parsePattern(m.Topic)
	if err != nil || m.Format != "sparkplug" || p.matchesSparkplug("BIRTH", "DATA", "DEATH") {
		return ""
	}
	why := sparkplugTopics
	if p.matchesSparkplug("CMD") {
		why = sparkplugCommands
	}
	return fmt.Sprintf("the mapping of %s will reject its Sparkplug messages: %s", m.Topic, why)
}

// matchesSparkplug reports whether the pattern can match a node's or a device's message of one of the given types, such
// as "DATA" for NDATA and DDATA.
func (p *pattern) matchesSparkplug(types ...string) bool {
	allows := func(i int, text string) bool {
		return i >= len(p.levels) || p.levels[i].any || p.levels[i].literal == text
	}
	fitsNode := len(p.levels) == 4 || (p.open && len(p.levels) < 4)
	fitsDevice := len(p.levels) > 4 || p.open

	for _, t := range types {
		matchesType := (fitsNode && allows(2, "N"+t)) || (fitsDevice && allows(2, "D"+t))
		if allows(0, "spBv1.0") && matchesType {
			return true
		}
	}
	return false
}

// command handles a Sparkplug command. A mapping whose topic also matches births, data or deaths only counts it. Any
// other mapping is meant for commands, which format sparkplug cannot read.
func (d *Decoder) command(msg Message) {
	switch m := d.mappingOf(msg.Topic); {
	case m == nil: // the subscription is wider than the mappings
	case m.topic.matchesSparkplug("BIRTH", "DATA", "DEATH"):
		d.report.fault(m.Stream, "", Control, "a Sparkplug command on "+msg.Topic)
	case m.packed == "sparkplug":
		d.msg = msg
		d.markUsed(m)
		d.reject(m.Stream, WrongTopic, sparkplugCommands, msg.Payload)
	default:
		d.decodeMessage(msg)
	}
}

// isSparkplugControl reports whether a topic is that of a command, or of the state of a host application.
func isSparkplugControl(topic string) bool {
	levels := strings.Split(topic, "/")
	isState := levels[0] == "STATE" || (len(levels) > 1 && levels[0] == "spBv1.0" && levels[1] == "STATE")
	return isState || sparkplug.IsCommand(topic)
}

// extensionTopic matches the topic of a node or device whose message type is named in the style of the specification.
var extensionTopic = regexp.MustCompile(`^spBv1\.0/[^/]+/(N[A-Z0-9_]+/[^/]+|D[A-Z0-9_]+/[^/]+/[^/]+)$`)

// isSparkplugExtension reports whether a topic has a vendor-specific message type, such as NRECORD. A topic with a
// standard type in any level does not count, because its message may have readings.
func isSparkplugExtension(topic string) bool {
	hasKnownType := func(t string) bool { return strings.Contains(topic, "/N"+t+"/") || strings.Contains(topic, "/D"+t+"/") }
	return extensionTopic.MatchString(topic) && !slices.ContainsFunc([]string{"BIRTH", "DATA", "DEATH"}, hasKnownType)
}

// refuseUnresolved counts or rejects a payload that reaches a Sparkplug mapping without being JSON, and reports whether
// it has done so. JSON passes, because the host produces it and some gateways send it.
func (d *Decoder) refuseUnresolved(m *mapping, payload []byte) bool {
	if text := bytes.TrimSpace(trim(payload)); len(text) == 0 || strings.IndexByte(`{["`, text[0]) >= 0 {
		return false
	}

	switch {
	case isSparkplugControl(d.msg.Topic):
		d.report.fault(m.Stream, "", Control, "the state of a Sparkplug host on "+d.msg.Topic)
	case isSparkplugExtension(d.msg.Topic) && m.topic.matchesSparkplug("BIRTH", "DATA", "DEATH"):
		d.report.fault(m.Stream, "", Control, "a type of message that Sparkplug does not define on "+d.msg.Topic)
	default:
		d.reject(m.Stream, WrongTopic, sparkplugTopics, payload)
	}
	return true
}

// noMetrics counts a message in which a Sparkplug mapping finds nothing. That is normal, because nodes send only the
// metrics that have changed.
func (d *Decoder) noMetrics(m *mapping, detail string) {
	switch {
	case isSparkplugControl(d.msg.Topic):
		d.report.fault(m.Stream, "", Control, "a Sparkplug command or host state on "+d.msg.Topic)
	case m.hasRead || sparkplug.Said(d.msg.Topic, d.msg.Payload):
		d.report.fault(m.Stream, "", Unwanted, detail)
	default:
		d.report.fault(m.Stream, "", Unread, "the payload is JSON instead of Sparkplug's Protobuf, so its paths "+
			"are not metric names; "+detail)
	}
}

// countSilentDrop counts a message of any format that has produced no reading, rejected row or fault.
func (d *Decoder) countSilentDrop(msg Message) {
	switch m := d.mappingOf(msg.Topic); {
	case m == nil:
	case marker.Is(msg.Topic, msg.Payload):
		d.report.fault(m.Stream, "", Control, "the marker of a Signalbox cluster on "+msg.Topic)
	case d.host != nil && sparkplug.Speaks(msg.Topic, msg.Payload):
		d.report.fault(m.Stream, "", Control, "no metrics, or the death of an earlier session, on "+msg.Topic)
	case m.hasRead:
		d.report.fault(m.Stream, "", Control, "only comments or blanks on "+msg.Topic)
	default:
		d.report.fault(m.Stream, "", Unread, "the payload has only comments or blanks")
	}
}
