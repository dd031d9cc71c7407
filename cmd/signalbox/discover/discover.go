// Package discover infers mappings, a pipeline, alert rules and a dashboard from the messages of unknown devices. It
// tries them with the real decoder and engine, and reports every value that they lose. DESIGN.md describes the
// stages.
package discover

import (
	"io"

	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/clock"
	"signalbox/cmd/signalbox/discover/internal/drift"
	"signalbox/cmd/signalbox/discover/internal/extend"
	"signalbox/cmd/signalbox/discover/internal/infer"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/render"
	"signalbox/cmd/signalbox/discover/internal/trial"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

// Infer finds mappings, a pipeline and rules for messages. It never asks. After an error, the plan still explains
// what was not read.
func Infer(messages []recording.Message, opt Options) (*Plan, error) {
	return infer.Infer(messages, opt)
}

// Options configures inference.
type Options = infer.Options

// Plan is the configuration inferred from some messages.
type Plan = infer.Plan

// Broker describes how the agent connects to the broker. Secrets are references, such as file:PATH.
type Broker = render.Broker

// Source describes where messages come from, if not from a broker.
type Source = render.Source

// Listener keeps a bounded sample of a broker's messages for inference. It is safe for concurrent use.
type Listener = infer.Listener

// Card is what the user confirms about one stream.
type Card = infer.Card

// Alternative is another choice, and the overrides that make it.
type Alternative = infer.Alternative

// Finding is something that the user should verify. Its Message is for people, and code must not parse it.
type Finding = model.Finding

// Override is one correction by the user, written as a command-line flag.
type Override = model.Override

// ParseOverrides reads flags as typed at a prompt. Values need no quotes, and --set may be left out.
func ParseOverrides(line string) (list []Override) { return infer.ParseOverrides(line) }

// MaxCardFindings is the number of findings that a card shows unless the user asks for all of them.
const MaxCardFindings = infer.MaxCardFindings

// Setting is one --set flag, which states a fact that the messages do not show: shop.temperature.divide=10.
type Setting = model.Setting

// ParseSetting parses STREAM.COLUMN.KEY=VALUE, which may be quoted as in a finding. It validates whatever does not
// depend on the messages.
func ParseSetting(text string) (Setting, error) { return infer.ParseSetting(text) }

// Devices is a --devices topic pattern. Only its {name} levels identify a device. + matches one level and # all
// remaining ones. Without #, the roles of the remaining levels are inferred.
type Devices = model.Devices

// KeyColumns parses a comma-separated list of key columns, such as site,meter.
func KeyColumns(text string) []string { return model.KeyColumns(text) }

// ShellWord quotes a string so that the user can paste it into a shell command.
func ShellWord(s string) string { return prose.ShellWord(s) }

// LocalZone returns the name of this machine's time zone.
func LocalZone() string { return clock.LocalZone() }

// Edited lists the files in a folder that discover would overwrite and that the user wrote or changed.
func Edited(folder string) (out []string) { return infer.Edited(folder) }

// Forgotten lists the flags that a folder was generated with and that opt neither repeats nor replaces.
func Forgotten(folder string, opt Options) (flags []string) { return infer.Forgotten(folder, opt) }

// Declare writes CREATE STREAM statements for readings of line protocol.
func Declare(w io.Writer, readings []*column.Batch) error { return infer.Declare(w, readings) }

// Unreadable reports whether an error from Infer means that no message could be read.
func Unreadable(err error) bool { return infer.Unreadable(err) }

// Folder is an existing configuration folder, which discover --add extends.
type Folder = extend.Folder

// AddOptions configure the search for changes to existing streams, which need the user's consent.
type AddOptions = extend.AddOptions

// Moves holds the changes to existing streams: mappings for devices that have moved to a new topic or format, and
// fields that were renamed.
type Moves = extend.Moves

// Loss is a value in the messages that no mapping reads.
type Loss = model.Loss

// Lost lists the values that mappings do not read in the messages of their topics.
func Lost(mappings []decode.Mapping, messages []recording.Message) ([]Loss, error) {
	return trial.Lost(mappings, messages)
}

// WholeMessage is the Key of a Loss that stands for an entire rejected message.
const WholeMessage = model.WholeMessage

// ExplainFault describes the cause of a decoding fault and its remedy, for people to read.
func ExplainFault(reason decode.Reason, detail string) string {
	return model.ExplainFault(reason, detail)
}

// Wanted reports whether a topic may carry readings, as opposed to Signalbox's own alerts, commands or descriptions.
func Wanted(topic string) bool { return trial.Wanted(topic) }

// MayBeReading reports whether a message deserves a warning if no mapping reads it. Commands and last wills do not,
// because every broker has them.
func MayBeReading(topic string, payload []byte) bool { return infer.MayBeReading(topic, payload) }

// IsPresence reports whether a message only states that its device is online or offline, as a last will does. Such a
// message is a single word, or JSON that otherwise has only a name and a time.
func IsPresence(text string) bool { return infer.IsPresence(text) }

// IsLeftOut reports whether a measurement name is in the list, with or without its unit.
func IsLeftOut(name string, list []string) bool { return extend.IsLeftOut(name, list) }

// Describes reports whether a device may publish descriptions of its values on a topic.
func Describes(topic string) bool { return catalog.Describes(topic) }

// TwoNames lists devices that get different names from mappings of the same topic level.
func TwoNames(mappings []decode.Mapping) (out []string) { return drift.TwoNames(mappings) }

// Watch checks live readings for changes that their mappings do not expect, such as a new unit.
type Watch = drift.Watch

// NewWatch returns a Watch for the messages that a folder's mappings read.
func NewWatch(files []ddl.File, mappings []decode.Mapping) *Watch {
	return drift.NewWatch(files, mappings)
}

// Memory is the state of a Watch. It is stored as JSON, so that the next Watch detects changes during downtime.
type Memory = drift.Memory

// NewName records that a device was renamed in a key column of a stream.
type NewName = drift.NewName

// Edit reports whether the user has changed how a column of a stream is read.
type Edit = drift.Edit

// AnyPart is the column argument of an Edit that asks about any part of the stream's mappings.
const AnyPart = drift.AnyPart

// ItsRows is the column argument of an Edit that asks about the row selection of the stream's mappings.
const ItsRows = drift.ItsRows
