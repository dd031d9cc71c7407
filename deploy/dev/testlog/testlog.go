// Package testlog lets a test see what a component logs.
package testlog

import (
	"context"
	"log/slog"
)

// Messages returns a logger that passes each message to use, without its level and fields.
func Messages(use func(text string)) *slog.Logger { return slog.New(handler(use)) }

type handler func(string)

func (h handler) Enabled(context.Context, slog.Level) bool { return true }
func (h handler) WithAttrs([]slog.Attr) slog.Handler       { return h }
func (h handler) WithGroup(string) slog.Handler            { return h }

func (h handler) Handle(_ context.Context, r slog.Record) error {
	h(r.Message)
	return nil
}
