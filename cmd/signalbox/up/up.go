// Package up runs an agent, a core node and the web UI in one process, from the current directory. That folder has
// edge.yaml for the agent, core.yaml for the node, and any files that signalbox apply takes.
//
// The folder and its data are the same as for the separate programs, and the package has no settings of its own. An
// error in one file stops neither the readings nor the other files. Whatever the user needs to act on becomes a notice:
// a text with a remedy, which is shown on the terminal and in the web UI.
package up

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"signalbox/cmd/config"
	"signalbox/cmd/corecmd"
	"signalbox/cmd/datadir"
	"signalbox/cmd/signalbox/folder"
	"signalbox/core/catalog"
	"signalbox/edge/broker"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
)

// Files of the folder that are not for signalbox apply.
const (
	edgeFile = "edge.yaml"
	coreFile = "core.yaml"
)

// Options configure Run.
type Options struct {
	Program string // the name of this program, for suggested commands
	Folder  string // the folder as the user wrote it, for messages; it is the current directory
	Listen  string // overrides listen in core.yaml
	Broker  bool   // also run an embedded MQTT broker
	Version string

	Out     io.Writer
	Log     io.Writer // gets the logs of the agent and the node
	Verbose bool      // log everything, not only errors

	Files func() ([]catalog.File, error) // returns the folder's files to apply
	Show  func(io.Writer, []ddl.Step)    // prints a plan
}

// run is the state of one call of Run. Three goroutines share it: followFiles, runAgent and followAlerts.
type run struct {
	Options
	node    *corecmd.Node
	member  bool   // core.yaml names several peers
	prefix  string // topic prefix of the MQTT sink
	notices notices
	broker  *broker.Broker // the embedded broker; nil unless it has been started

	hold    chan struct{} // the agent sends nothing until this is closed, once its readings have a stream to go to
	release sync.Once     // closes hold
	tried   chan struct{} // closed after the first attempt to apply the files

	applied applied
	misfit  time.Time // when a column last had another type in its mapping than in its stream
	asked   bool      // apply has reached the node, and has checked whether streams exist
	shown   string    // the plan that was printed last
	orphans string    // the declarations that were last reported as running without a file

	// These fields carry over from one agent to the next. Only runAgent uses them.
	edition  edition
	unmapped *listener // nil before the first agent
	faults   faultTracker
}

// Run runs everything until ctx ends.
func Run(ctx context.Context, opt Options) error {
	opt.Out = text.Screen(opt.Out)
	if err := checkIsProject(&opt); err != nil {
		return err
	}
	cfg, err := coreConfig(opt.Listen)
	if err != nil {
		return err
	}

	r := &run{Options: opt, member: len(cfg.Core.Peers) > 1, hold: make(chan struct{}), tried: make(chan struct{})}
	r.prefix = cfg.MQTT.Prefix
	r.notices.out, r.notices.stop = opt.Out, ctx.Done()
	if err := r.applied.read(filepath.Join(cfg.Core.DataDir, appliedFile)); err != nil {
		return err
	}

	r.node, err = corecmd.Open(cfg, corecmd.Options{Version: opt.Version, Log: r.nodeLog(cfg.Logging()),
		Conditions: r.notices.list})
	if errors.Is(err, datadir.ErrInUse) {
		page := ""
		if opt.Listen == "" { // with --listen, cfg has the address of this instance, not that of the running one
			page = " Unless it was started with --listen, its web UI is at " + cfg.Core.Listen + "."
		}
		return errcode.Errorf(errcode.Conflict, "the project `%s` is already running, and applies edits of its files "+
			"without a restart.%[3]s Only if you want a second instance or a restart: %[2]w", opt.Folder, err, page)
	}
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		return fmt.Errorf("%w. Signalbox stores its data in the project folder: copy %s to a writable location, or "+
			"set data_dir in %s and %s", err, opt.Folder, coreFile, edgeFile)
	}
	if err != nil {
		return err
	}

	return r.serve(ctx, cfg)
}

// serve starts the node first and stops it last, so that the agent can hand over what it has.
func (r *run) serve(ctx context.Context, cfg corecmd.Config) error {
	nodeCtx, stopNode := context.WithCancel(context.WithoutCancel(ctx))
	defer stopNode()
	ended := make(chan error, 1)
	go func() { ended <- r.node.Run(nodeCtx) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		stopNode()
		return <-ended
	case <-r.node.Started():
	}

	data := cfg.Core.DataDir
	if !filepath.IsAbs(data) {
		data = filepath.Join(r.Folder, data)
	}
	r.greet(data)

	ctx, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	if r.node.IsOpen() {
		wg.Go(func() { r.announceLogin(ctx, data) })
	}
	wg.Go(func() { r.followFiles(ctx) })
	wg.Go(func() { r.runAgent(ctx) })
	wg.Go(func() { r.followAlerts(ctx) })
	end := func() {
		stop()
		wg.Wait()
		if r.broker != nil {
			_ = r.broker.Close()
		}
	}

	select {
	case err := <-ended:
		end()
		return err
	case <-ctx.Done():
		fmt.Fprintln(r.Out, "\nstopping; press ctrl-C again to exit immediately (no data is lost)")
		end()
		stopNode()
		return <-ended
	}
}

// greet prints where the web UI and the data are, and how to log in.
func (r *run) greet(data string) {
	login := ""
	if !r.node.IsOpen() {
		login = r.tokenHint(data)
	}

	fmt.Fprintf(r.Out, "Signalbox is running the project in %s\n\n  page   %s\n%s  data   %s\n  stop   ctrl-C; "+
		"data is kept for the next start\n\n", r.Folder, r.node.PageURL(), login, data)
}

func coreConfig(listen string) (cfg corecmd.Config, err error) {
	src := config.Source{EnvPrefix: "SIGNALBOX_CORE_"}
	if exists(coreFile) {
		src.File = folder.Settings(coreFile)
	}
	if listen != "" {
		src.Flags = map[string]string{"listen": listen}
	}

	return cfg, config.Load(&cfg, src)
}

// exists reports whether a settings file exists under name or a variant of it, such as edge.yml.
func exists(name string) bool {
	_, err := os.Stat(folder.Settings(name))
	return !errors.Is(err, fs.ErrNotExist)
}

// checkIsProject refuses a folder that has files, but none that belong to a project. Running there would create a data
// directory in it, and read every CSV file as a table.
func checkIsProject(opt *Options) error {
	entries, err := os.ReadDir(".")
	if err != nil {
		return err
	}

	others := 0
	for _, e := range entries {
		name := strings.ToLower(e.Name())
		switch {
		case name == edgeFile, name == coreFile, name == "edge.yml", name == "core.yml",
			filepath.Ext(name) == ".sql", e.IsDir() && name == "data":
			return nil
		case !strings.HasPrefix(name, "."):
			others++
		}
	}

	if others > 0 {
		return errcode.Errorf(errcode.Invalid, "the folder `%s` has files, but no %s and no .sql file. "+
			"Is it the right folder? To generate a project for your devices: %s discover BROKER NEW-FOLDER\nBROKER "+
			"is the address of your MQTT broker, for example 127.0.0.1",
			opt.Folder, edgeFile, opt.Program)
	}
	return nil
}
