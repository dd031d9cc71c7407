package logging

import (
	"cmp"
	"context"
	"log/slog"
)

// OrDiscard returns log, or a logger that discards everything if log is nil.
func OrDiscard(log *slog.Logger) *slog.Logger { return cmp.Or(log, slog.New(slog.DiscardHandler)) }

// OrNotice is for packages whose options have both a logger and a notice callback from an earlier release. It returns
// log if that is set. Otherwise it returns a logger that passes each message to notice, without its level and fields.
// Both may be nil.
func OrNotice(log *slog.Logger, notice func(string)) *slog.Logger {
	switch {
	case log != nil:
		return log
	case notice != nil:
		return slog.New(noticeHandler(notice))
	}
	return slog.New(slog.DiscardHandler)
}

type noticeHandler func(string)

func (h noticeHandler) Enabled(context.Context, slog.Level) bool { return true }
func (h noticeHandler) WithAttrs([]slog.Attr) slog.Handler       { return h }
func (h noticeHandler) WithGroup(string) slog.Handler            { return h }

func (h noticeHandler) Handle(_ context.Context, r slog.Record) error {
	h(r.Message)
	return nil
}
