package up

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"

	"signalbox/engine/column/text"
	"signalbox/internal/logging"
)

// nodeLog returns the writer for the node's log. With --verbose or log_format: json, the log is passed on as it is.
// Otherwise it is reduced to plain text for a terminal.
func (r *run) nodeLog(settings logging.Settings) io.Writer {
	if r.Verbose || settings.JSON() {
		return r.Log
	}
	return logging.Writer(logging.WithoutRepeats(terminal{settings.New(io.Discard).Handler(), r.Log}))
}

// terminal is a log handler that writes plain lines. It leaves out conditions, which are printed as TO DO or ALERT, and
// all messages of libraries except errors. It also leaves out a field whose value is already in the message.
type terminal struct {
	slog.Handler // decides what is enabled
	out          io.Writer
}

func (t terminal) WithAttrs([]slog.Attr) slog.Handler { return t }
func (t terminal) WithGroup(string) slog.Handler      { return t }

func (t terminal) Handle(_ context.Context, r slog.Record) error {
	line := r.Message
	for a := range r.Attrs {
		if a.Key == "code" || (a.Key == logging.Library && r.Level < slog.LevelError) {
			return nil
		}
		if a.Key == "repeated" || !strings.Contains(r.Message, a.Value.String()) {
			line += " " + a.String()
		}
	}
	_, err := fmt.Fprintf(t.out, "core: %s\n", text.Visible(line))
	return err
}
