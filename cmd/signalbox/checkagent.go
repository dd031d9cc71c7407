package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"signalbox/cmd/config"
	"signalbox/cmd/signalbox/folder"
	"signalbox/edge"
	"signalbox/edge/decode"
	"signalbox/edge/reduce/reducesql"
	"signalbox/engine/ddl"
)

// checkAgents validates the edge.yaml of each folder in paths, and checks that what the agent would send fits the
// declared streams. It returns the number of files that it checked, and their errors.
func checkAgents(warnings io.Writer, declared *ddl.Catalog, paths []string) (files int, mistakes []error) {
	for _, dir := range paths {
		file := folder.Settings(filepath.Join(dir, "edge.yaml"))
		if _, err := os.Stat(file); err != nil { // also fails if dir is a file
			continue
		}
		files++

		var cfg edge.Config
		if err := config.Load(&cfg, config.Source{File: file}); err != nil {
			mistakes = append(mistakes, err)
			continue
		}
		// Validate needs a core address, which a project for signalbox up may leave out.
		if len(cfg.Core) == 0 {
			cfg.Core = []string{"127.0.0.1:7400"}
		}
		if err := cfg.Validate(); err != nil {
			mistakes = append(mistakes, fmt.Errorf("%s: %w", file, err))
		}

		if n := len(cfg.MQTT.Brokers); n > 1 {
			fmt.Fprintf(warnings, "note: %s: the %d addresses in mqtt.brokers are alternatives: the agent reads only "+
				"one at a time. For a separate broker, run a second agent or bridge it (docs/sources.md)\n", file, n)
		}
		warnOfLoops(warnings, file, declared, cfg.Mappings)
		warnOfSharing(warnings, file, cfg.Mappings)
		for _, m := range cfg.Mappings {
			if warning := m.Warning(); warning != "" {
				fmt.Fprintf(warnings, "warning: %s: %s\n", file, warning)
			}
		}

		program, err := reducesql.Compile(cfg.Reduce)
		if err != nil {
			continue // Validate has reported it
		}
		for _, err := range program.FitsCore(declared, cfg.Mappings) {
			mistakes = append(mistakes, fmt.Errorf("%s: %w", file, err))
		}
		for _, warning := range append(program.Starved(declared, nil), program.Advice(declared)...) {
			fmt.Fprintf(warnings, "warning: %s: %s\n", file, warning)
		}
	}
	return files, mistakes
}

// warnOfSharing warns about each shared subscription, because two agents that share one are easily mistaken for a
// redundant pair.
func warnOfSharing(w io.Writer, file string, mappings []decode.Mapping) {
	reported := map[string]bool{}
	for _, m := range mappings {
		if !strings.HasPrefix(m.Topic, "$share/") || reported[m.Topic] {
			continue
		}
		reported[m.Topic] = true

		fmt.Fprintf(w, "warning: %s: %s spreads load, and is no failover: on Mosquitto and EMQX, the share of a dead agent "+
			"waits for it, and so do its alerts. For a redundant pair, leave $share out (docs/sources.md)\n", file, m.Topic)
		if m.Format == "sparkplug" {
			fmt.Fprintf(w, "warning: %s: %s breaks Sparkplug's sequence: each agent takes the messages of the other for "+
				"gaps, and discards the births that name the metrics. Divide the groups among the agents instead\n",
				file, m.Topic)
		}
	}
}
