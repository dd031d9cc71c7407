package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"signalbox/cmd/signalbox/discover"
	"signalbox/cmd/signalbox/up"
	"signalbox/edge"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/internal/wording"
)

// oftenEnough is how many messages of a topic suffice to show its reporting interval and its devices.
const oftenEnough = 4

// savedByUp returns the messages that signalbox up has saved and that add to those in heard: either heard has few
// messages of their topic, or they have an unmapped field that heard lacks. It records their topics in b.earlier.
func (b *brokerFlags) savedByUp(talk *dialog, folder string, cfg *edge.Config, heard []recording.Message) []recording.Message {
	data := cfg.DataDir
	if !filepath.IsAbs(data) {
		data = filepath.Join(folder, data)
	}
	kept, err := up.Unread(data)
	if err != nil {
		fmt.Fprintf(talk.err, "Devices that send rarely may be missing, because some messages saved by signalbox up "+
			"cannot be read: %v. Listen longer: --for 1h\n", err)
	}

	// Count the live messages of each topic, and note when the first one arrived. Going backwards, the first is
	// assigned last.
	often := map[string]int{}
	first := map[string]time.Time{}
	for _, m := range slices.Backward(heard) {
		if !m.Retained {
			often[m.Topic] = often[m.Topic] + 1
			first[m.Topic] = m.At
		}
	}

	wanted, _ := decode.ParseTopics(b.topics)      // listening to these filters has succeeded
	known, _ := discover.Lost(cfg.Mappings, heard) // errors in the mappings are reported later
	// A loss is a field that no column reads, or a rejected message. It is news if the live messages do not have it.
	isNews := func(l discover.Loss) bool {
		return !slices.ContainsFunc(known, func(k discover.Loss) bool { return k.Key == l.Key })
	}

	kept = slices.DeleteFunc(kept, func(m recording.Message) bool {
		// A message that up saved while this command was listening is in heard already.
		if !wanted.Has(m.Topic) || (often[m.Topic] > 0 && m.At.After(first[m.Topic].Add(-time.Second))) {
			return true
		}
		if often[m.Topic] < oftenEnough {
			return false
		}
		lost, _ := discover.Lost(cfg.Mappings, []recording.Message{m})
		return !slices.ContainsFunc(lost, isNews)
	})

	b.earlier = map[string]bool{}
	for _, m := range kept {
		b.earlier[m.Topic] = true
	}
	if len(kept) > 0 {
		fmt.Fprintf(talk.out, "Also analyzing %s that signalbox up saved because a topic or field was unmapped (the "+
			"first at %s).\n", wording.Count(len(kept), "message"), kept[0].At.Local().Format(time.DateTime))
	}
	return kept
}
