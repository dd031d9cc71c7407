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

// Options of a search.
type Options = infer.Options

// Plan is the configuration inferred from some messages.
type Plan = infer.Plan

// Broker is how the agent reaches the broker. Secrets are references, such as file:PATH.
type Broker = render.Broker

// Source is where messages come from, if not from a broker.
type Source = render.Source

// Listener keeps enough of the messages of a broker to find out what they are. Safe for concurrent use.
type Listener = infer.Listener

// Card is what the user confirms about one stream.
type Card = infer.Card

// Decision is one choice, with its reason.
type Decision = infer.Decision

// Alternative is another choice, and the overrides that make it.
type Alternative = infer.Alternative

// Finding is something that the user should verify. Only people read Message.
type Finding = model.Finding

// Override is one correction by the user, written as a command-line flag.
type Override = model.Override

// ParseOverrides reads flags as typed at a prompt. Values need no quotes, and --set may be left out.
func ParseOverrides(line string) (list []Override) { return infer.ParseOverrides(line) }

// MaxCardFindings is how many findings a card shows unless all are asked for.
const MaxCardFindings = infer.MaxCardFindings

// Setting is such a fact: shop.temperature.divide=10.
type Setting = model.Setting

// ParseSetting reads STREAM.COLUMN.KEY=VALUE, also as it is copied from a finding. It refuses what is wrong whatever
// the messages are.
func ParseSetting(text string) (Setting, error) { return infer.ParseSetting(text) }

// Devices is what the user says about the levels of some topics: {name} is a device or a part of its name, and no
// other level is. + is any level, # all further ones. Without # these are left to the search.
type Devices = model.Devices

// KeyColumns reads a key as people write it: site,meter.
func KeyColumns(text string) []string { return model.KeyColumns(text) }

// ShellWord writes a string so that the user can copy it into a command.
func ShellWord(s string) string { return prose.ShellWord(s) }

// LocalZone returns the zone of this machine by its name.
func LocalZone() string { return clock.LocalZone() }

// Edited lists the files in a folder that discover would write over and that somebody has written or changed.
func Edited(folder string) (out []string) { return infer.Edited(folder) }

// Forgotten lists the flags with which a folder was made, and that some options neither repeat nor change.
func Forgotten(folder string, opt Options) (flags []string) { return infer.Forgotten(folder, opt) }

// Declare writes CREATE STREAM statements for readings of line protocol.
func Declare(w io.Writer, readings []*column.Batch) error { return infer.Declare(w, readings) }

// Unreadable reports the error of a search in which no message can be read.
func Unreadable(err error) bool { return infer.Unreadable(err) }

// Folder is what a folder reads already.
type Folder = extend.Folder

// AddOptions configure the search for changes to existing streams, which need the user's consent.
type AddOptions = extend.AddOptions

// Moves are devices that send the messages of an old mapping on a new topic or in a new format, and fields that have
// a new name.
type Moves = extend.Moves

// Loss is a value of the messages that the mappings do not take.
type Loss = model.Loss

// Lost lists the values that mappings do not read in the messages of their topics.
func Lost(mappings []decode.Mapping, messages []recording.Message) ([]Loss, error) {
	return trial.Lost(mappings, messages)
}

// WholeMessage is the Key of a message that is refused.
const WholeMessage = model.WholeMessage

// ExplainFault describes the cause of a decoding fault and its remedy, for people to read.
func ExplainFault(reason decode.Reason, detail string) string {
	return model.ExplainFault(reason, detail)
}

// Wanted reports a topic that may have readings: neither alerts of Signalbox itself, nor commands or descriptions.
func Wanted(topic string) bool { return trial.Wanted(topic) }

// MayBeReading reports a message that somebody should know of, if nothing reads it. Commands and last wills come on
// each broker.
func MayBeReading(topic string, payload []byte) bool { return infer.MayBeReading(topic, payload) }

// IsPresence reports a message that only says whether its device is there, such as a last will: in a word, or in JSON
// that has nothing else but its name and its time.
func IsPresence(text string) bool { return infer.IsPresence(text) }

// IsLeftOut reports the name of a measurement that stands in a list, with or without its unit.
func IsLeftOut(name string, list []string) bool { return extend.IsLeftOut(name, list) }

// Describes reports a topic on which a device may describe its values.
func Describes(topic string) bool { return catalog.Describes(topic) }

// TwoNames lists devices that mappings of one level of a topic call differently.
func TwoNames(mappings []decode.Mapping) (out []string) { return drift.TwoNames(mappings) }

// Watch follows the readings of devices.
type Watch = drift.Watch

// NewWatch follows what the mappings of a folder read.
func NewWatch(files []ddl.File, mappings []decode.Mapping) *Watch {
	return drift.NewWatch(files, mappings)
}

// Memory is what a Watch hands to the next one, as JSON. So a change is seen that came while none ran.
type Memory = drift.Memory

// NewName is what a device is called in a column of a stream, before and now.
type NewName = drift.NewName

// Edit says whether the user has changed how a column of a stream is read.
type Edit = drift.Edit

// AnyPart is [drift.AnyPart].
const AnyPart = drift.AnyPart

// ItsRows is [drift.ItsRows].
const ItsRows = drift.ItsRows
