// Package logging creates the logger of a node or an agent. Each record is one line, whatever text it contains.
package logging

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"strings"
)

// Settings are the keys log_level and log_format. Empty values mean the defaults.
type Settings struct{ Level, Format string }

var levels = map[string]slog.Level{"": slog.LevelInfo,
	"debug": slog.LevelDebug, "info": slog.LevelInfo, "warn": slog.LevelWarn, "error": slog.LevelError}

// Validate returns what is wrong with the settings.
func (s Settings) Validate() error {
	if _, known := levels[s.Level]; !known {
		return fmt.Errorf("log_level is %q: use debug, info, warn or error", s.Level)
	}
	if s.Format != "" && s.Format != "text" && !s.JSON() {
		return fmt.Errorf("log_format is %q: use text or json", s.Format)
	}
	return nil
}

// JSON reports whether every line must be a JSON object.
func (s Settings) JSON() bool { return s.Format == "json" }

// New returns a logger that writes to w and suppresses repeats. If w comes from Writer, New returns the logger behind
// it. A nil w discards all records.
func (s Settings) New(w io.Writer) *slog.Logger {
	if adapter, ok := w.(writer); ok {
		return adapter.log
	}

	options := &slog.HandlerOptions{Level: levels[s.Level]}
	switch {
	case w == nil:
		return slog.New(slog.DiscardHandler)
	case s.JSON():
		return WithoutRepeats(slog.NewJSONHandler(w, options))
	}
	return WithoutRepeats(slog.NewTextHandler(w, options))
}

// To returns the logger for a LogOutput option.
func To(w io.Writer) *slog.Logger { return Settings{}.New(w) }

// Writer adapts a logger to a LogOutput option. Each write becomes one record. Lines from the Raft libraries keep their
// level, and all others are warnings.
func Writer(log *slog.Logger) io.Writer { return writer{log} }

type writer struct{ log *slog.Logger }

// Library is the attribute that names the library from which a record comes.
const Library = "library"

// hclogLine matches the time, level and name with which the Raft libraries begin a line.
var hclogLine = regexp.MustCompile(`^\S+ \[(DEBUG|INFO|WARN|ERROR)\] +([\w.-]+): `)

func (w writer) Write(line []byte) (int, error) {
	message := strings.TrimSuffix(string(line), "\n")
	if m := hclogLine.FindStringSubmatch(message); m != nil {
		w.log.Log(context.Background(), levels[strings.ToLower(m[1])], message[len(m[0]):], Library, m[2])
	} else {
		w.log.Warn(message)
	}
	return len(line), nil
}

// OrDiscard returns log, or a logger that discards everything if log is nil.
func OrDiscard(log *slog.Logger) *slog.Logger { return cmp.Or(log, slog.New(slog.DiscardHandler)) }
