package config

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	_ "golang.org/x/crypto/x509roots/fallback" // containers and small devices have no files with the public authorities
	"golang.org/x/term"

	"signalbox/engine/column/text"
	"signalbox/internal/errcode"
	"signalbox/internal/logging"
)

// Main runs a program until it ends or is interrupted.
func Main(root *cobra.Command) { os.Exit(Run(root, os.Args[1:])) }

// Run runs a program and returns its exit status.
func Run(root *cobra.Command, args []string) int {
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages |", ".FlagUsages | plainSwitches |"))

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second ctrl-C ends the program at once

	root.SetArgs(args)
	if term.IsTerminal(int(os.Stdout.Fd())) {
		root.SetOut(text.Screen(os.Stdout))
	}

	p := &process{warning: errors.Join(CheckTimeZone(), extendNoProxy())}
	// A command that has a log reports the warning there, in Logger.
	if c, _, _ := root.Find(args); p.warning != nil && (c == nil || c.Annotations[Logs] == "") {
		fmt.Fprintf(os.Stderr, "%s: warning: %v\n", root.Name(), p.warning)
	}

	c, err := root.ExecuteContextC(context.WithValue(ctx, processKey{}, p))
	if err != nil && p.jsonLog != nil {
		p.jsonLog.Error(Explained(c, err))
	} else if err != nil {
		fmt.Fprintf(text.Screen(os.Stderr), "%s: %s\n", root.Name(), Explained(c, err))
	}
	return exitStatus(err)
}

// Logs is the key of the cobra annotation that marks a command that calls Logger.
const Logs = "logs"

// process is what Run shares with Logger.
type process struct {
	warning error        // a problem with the environment, such as an invalid TZ
	jsonLog *slog.Logger // gets the final error; if nil, that is printed as plain text
}

type processKey struct{}

// Logger returns the logger of a node or an agent. Under Run, it also gets what libraries write to the default logger.
func Logger(c *cobra.Command, settings logging.Settings) *slog.Logger {
	log := settings.New(c.ErrOrStderr())
	p, ok := c.Context().Value(processKey{}).(*process)
	if !ok {
		return log
	}

	slog.SetDefault(log)
	if p.warning != nil {
		log.Warn(p.warning.Error())
	}
	if settings.JSON() {
		p.jsonLog = log
	}
	return log
}

// exitStatus maps an error to an exit status, so that a script can decide what to do. 1 is a failure of the program or
// the machine.
func exitStatus(err error) int {
	code := errcode.Of(err)
	switch {
	case err == nil:
		return 0
	case isUsage(err), code == errcode.Invalid:
		return 2
	case code == errcode.NotFound, errors.Is(err, fs.ErrNotExist):
		return 3
	case code == errcode.Conflict:
		return 4
	case code == errcode.Unavailable:
		return 5
	}
	return 1
}

// isUsage reports whether cobra has found err in the arguments. Such errors have no type of their own, so it matches
// their text.
func isUsage(err error) bool {
	prefixes := []string{
		"accepts ", "requires at least ", "required flag", "unknown flag", "unknown shorthand", "unknown command",
		"flag needs an argument", "invalid argument",
	}
	return slices.ContainsFunc(prefixes, func(start string) bool { return strings.HasPrefix(err.Error(), start) })
}

// Explained returns the text of err. For an error in the arguments, it adds the command's usage.
func Explained(c *cobra.Command, err error) string {
	text := strings.TrimSpace(err.Error())
	if !isUsage(err) {
		return text
	}
	if c.Runnable() {
		text += "\nUsage: " + c.UseLine()
	}
	return text + "\nTry: " + c.CommandPath() + " --help"
}

// pflag writes a switch as --yes[=true|false], which suggests that it needs a value. Spaces keep the columns aligned.
func init() {
	const values = "[=true|false]"
	cobra.AddTemplateFunc("plainSwitches", strings.NewReplacer(values, strings.Repeat(" ", len(values))).Replace)
}
