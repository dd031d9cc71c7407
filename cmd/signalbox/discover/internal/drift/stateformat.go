package drift

import (
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// A STRING column accepts anything. If a door switches from open to true, nothing is rejected, but a rule that tests
// for open never fires.

// stateFormat records how one device has written a state so far.
type stateFormat struct {
	Word   string // the last state
	Heard  int64  // time of the last state, in Unix seconds
	Varies bool   // the device also sends numbers other than 0 and 1
}

// notationOf classifies the notation of a state. It returns "" for other strings.
func notationOf(text string) string {
	switch lower := strings.ToLower(text); {
	case lower == "true", lower == "false":
		return "true or false"
	case text == "0", text == "1":
		return "number"
	case strings.HasPrefix(text, "{"):
		return "JSON"
	case !vocab.TwoWays.MatchString(lower):
		return ""
	case text == lower:
		return "small letters"
	case text == strings.ToUpper(text):
		return "capitals"
	}
	return "first capital"
}

// checkStateFormat reports a device that changes its notation for states.
func (w *Watch) checkStateFormat(stream, col, device, text string) {
	who := stream + "." + col + " of " + device
	form := notationOf(text)
	// Other numbers show that the column is not only a state, as with the position of a blind.
	if was := w.Words[who]; was != nil && form == "" && !payload.NotNumber(text) {
		was.Varies = true
		delete(w.Found.Changes, AboutWords+who)
	}

	if form == "" || vocab.ToDevice.MatchString(vocab.LastPart(device)) {
		return
	}
	if w.Words[who] == nil && !vocab.TwoWays.MatchString(strings.ToLower(text)) {
		return
	}

	was := track(w, w.Words, who, stateFormat{Word: text})
	about := AboutWords + who
	if was == nil {
		return
	}

	switch was.Heard = w.Now; {
	case form == notationOf(was.Word):
		was.Word = text
		delete(w.Found.Changes, about)
	case was.Varies:
	case form == "JSON":
		w.note(about, "column %s now sends JSON (%s) instead of plain states such as `%s`, so rules no longer match "+
			"it. To add a JSON mapping for the topic, run: signalbox discover --add FOLDER", describeSeries(who),
			prose.Clean(text, 60), was.Word)
	default:
		w.note(about, "column %s now sends `%s` instead of states such as `%s`, so rules that expect the old "+
			"spelling no longer match. Translate each new state to its old spelling, on that column in %s. "+
			"For example, if `%[2]s` means `%[3]s`, add names: {%[2]q: %[3]q}",
			describeSeries(who),
			text,
			was.Word,
			model.EdgeFile)
	}
}

// AboutWords is the subject prefix of notices about state notation.
const AboutWords = "words of "
