package main

import (
	"fmt"
	"io"
	"strings"

	"signalbox/core/catalog"
	"signalbox/core/monitor/health"
	"signalbox/core/notify"
	"signalbox/edge/decode"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/topic"
	"signalbox/internal/yamlfile"
)

// checkTopics compares the topics of receivers with the rules. Receivers that are checked without their rules pass.
func checkTopics(warnings io.Writer, eng *engine.Engine, files []catalog.File) (mistakes []error) {
	if len(eng.Rules()) == 0 {
		return nil
	}

	for _, d := range eng.Documents(ddl.KindReceiver) {
		warning, err := notify.CheckTopic(d, append(eng.Rules(), health.Rules()...))
		if err != nil {
			mistakes = append(mistakes, withTopicPosition(d.Name, files, err))
		} else if warning != "" {
			fmt.Fprintf(warnings, "warning: receiver %s: %s\n", d.Name, warning)
		}
	}
	return mistakes
}

// withTopicPosition adds the file position of a receiver's topic key to err, or the receiver's name if the key is not
// found.
func withTopicPosition(receiver string, files []catalog.File, err error) error {
	for _, f := range files {
		if catalog.IsRows(f.Path) {
			continue
		}

		text, _ := f.Text()
		parts, _ := yamlfile.Parse(f.Name, []byte(text)) // a file that is not YAML has no receivers
		for _, part := range parts {
			all := part.Get("receivers")
			for i := 0; all != nil && i < len(all.Value.List); i++ {
				name := all.Value.List[i].Get("name")
				key := all.Value.List[i].Get("topic")
				if name != nil && key != nil && name.Value.Text == receiver {
					return key.Key.Errorf("%v", err)
				}
			}
		}
	}

	return fmt.Errorf("receiver %s: %w", receiver, err)
}

// plainFilter converts the topic of a mapping to a plain MQTT filter: "$share/g/shop/{device}" becomes "shop/+".
func plainFilter(text string) string {
	levels := strings.Split(text, "/")
	if levels[0] == "$share" && len(levels) > 2 {
		levels = levels[2:]
	}
	for i, level := range levels {
		if strings.HasPrefix(level, "{") {
			levels[i] = "+"
		}
	}
	return strings.Join(levels, "/")
}

// warnOfLoops reports the mappings that would read what a table or a receiver publishes.
func warnOfLoops(w io.Writer, file string, declared *ddl.Catalog, mappings []decode.Mapping) {
	check := func(who, text string) {
		template, err := topic.Parse(text)
		for _, m := range mappings {
			if err == nil && template.Overlaps(plainFilter(m.Topic)) {
				fmt.Fprintf(w, "warning: %s: the mapping %s would read the output of %s on %s; "+
					"unless their brokers differ, change one of the topics\n", file, m.Topic, who, text)
			}
		}
	}

	for _, r := range declared.Relations {
		check("table "+r.Name, r.Destinations.MQTTTopic)
	}
	for _, d := range declared.Documents {
		if d.Kind == ddl.KindReceiver {
			check("receiver "+d.Name, notify.Topic(d))
		}
	}
}
