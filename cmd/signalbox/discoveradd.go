package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"signalbox/cmd/config"
	"signalbox/cmd/signalbox/discover"
	"signalbox/cmd/signalbox/folder"
	"signalbox/core"
	"signalbox/core/document"
	"signalbox/edge"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
)

// This file implements discover --add. Throughout it, have is the existing project, and fresh are the messages that it
// has no mapping for. The result has two parts: moves change the mappings of existing streams, for example for a device
// with a new topic, and each discover.Plan adds new streams. opt.Taken collects the names that a new stream may not
// get.

// add runs discover --add: it extends a project with the topics and fields that it does not map yet. from holds the
// broker or file to read. If from is empty, add listens to the project's own source.
func (b *discoverFlags) add(c *cobra.Command, folder string, from []string, listen time.Duration) error {
	talk := newDialog(c)
	cfg, err := loadEdgeConfig(folder)
	if err != nil {
		return err
	}

	if !c.Flags().Changed("topic") && len(cfg.Watch) > 0 {
		b.topics = cfg.Watch
	}
	live := len(from) == 0
	if live {
		if from, err = b.useProjectSource(c, folder, &cfg); err != nil {
			return err
		}
	}
	if b.broker.URL == "" && len(cfg.MQTT.Brokers) > 0 {
		b.broker.URL = cfg.MQTT.Brokers[0] // use the project's broker, even if the messages come from a file
	}

	heard, err := b.collect(c.Context(), talk, from[0], listen)
	if err != nil {
		return err
	}
	messages := heard.Messages()
	if live {
		messages = append(b.savedByUp(talk, folder, &cfg, messages), messages...)
	}
	return b.addMessages(c, talk, folder, &cfg, messages)
}

// loadEdgeConfig reads the configuration of the agent in a folder, as signalbox up does there.
func loadEdgeConfig(dir string) (cfg edge.Config, err error) {
	err = config.Load(&cfg, config.Source{File: folder.Settings(filepath.Join(dir, "edge.yaml")), EnvPrefix: "SIGNALBOX_EDGE_"})
	return cfg, err
}

// isNewProject reports whether dir has no edge.yaml yet, as when signalbox up --broker runs in an empty folder. It then
// also returns the first broker that the environment or the defaults give an agent.
func isNewProject(dir string) (broker string, yes bool, err error) {
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return "", false, errcode.Errorf(errcode.NotFound, "there is no folder `%s`. --add needs an existing project "+
			"folder", dir)
	}
	if _, err := os.Stat(folder.Settings(filepath.Join(dir, "edge.yaml"))); !errors.Is(err, fs.ErrNotExist) {
		return "", false, nil // any other error is reported when the file is read
	}

	var cfg edge.Config
	err = config.Load(&cfg, config.Source{EnvPrefix: "SIGNALBOX_EDGE_"})
	return strings.Join(cfg.MQTT.Brokers[:min(1, len(cfg.MQTT.Brokers))], ""), true, err
}

// useProjectSource configures b for the source of a project's agent: its first broker, or else its first other source
// with a URL. It returns that address as a list of one.
func (b *discoverFlags) useProjectSource(c *cobra.Command, folder string, cfg *edge.Config) ([]string, error) {
	if len(cfg.MQTT.Brokers) > 0 {
		b.broker = discover.Broker{
			URL: cfg.MQTT.Brokers[0], Username: cfg.MQTT.Username,
			CA: cfg.MQTT.CA, Cert: cfg.MQTT.Cert, Key: cfg.MQTT.Key,
		}
		b.password = cfg.MQTT.Password
		return []string{b.broker.URL}, nil
	}

	for i := range cfg.Sources {
		if s := &cfg.Sources[i]; s.URL != "" {
			b.source = s
			return []string{s.URL}, nil
		}
	}

	return nil, errcode.Errorf(errcode.Invalid, "--add cannot listen, because the devices of project `%s` send to a "+
		"port that signalbox up uses. 1) Stop signalbox up. 2) Run: %s record --listen ADDRESS FILE, where ADDRESS "+
		"is the `listen` address in edge.yaml. 3) Run: %[2]s discover --add %[1]s FILE", folder, program(c))
}

// findNew finds and shows what a project does not map yet. fresh holds the messages of unmapped topics, and heard all
// other messages. moves are the changes for existing streams, and found are the accepted plans for new streams.
func (b *discoverFlags) findNew(
	talk *dialog, have discover.Folder, fresh, heard []recording.Message,
) (moves discover.Moves, found []*discover.Plan, err error) {
	// The first signal only ended the listening. From here on, a signal ends the program.
	signal.Reset(os.Interrupt, syscall.SIGTERM)

	for _, m := range have.Mappings {
		b.schema = cmp.Or(b.schema, m.Schema)
	}
	var opt discover.AddOptions
	opt.Options = discover.Options{
		Engine: core.EngineOptions(), Zone: discover.LocalZone(), Now: time.Now(),
		Schema: b.schema, Keys: b.keys, Devices: b.devices,
		Old: have.Mappings, Known: heard, Earlier: b.earlier,
	}
	if talk.in != nil {
		opt.Ask = talk.ask
	}
	opt.Taken = have.Declared()
	for _, s := range b.set {
		if err := s.RefuseFor(opt.Taken); err != nil {
			return moves, nil, err
		}
	}

	// Find known devices that have changed their topic, their format or the name of a field.
	all := slices.Concat(heard, fresh)
	if len(fresh) > 0 {
		moves, fresh = have.Moved(fresh, heard, opt)
	}
	moves, others, err := have.Reformatted(moves, heard, opt)
	if err != nil {
		return moves, nil, err
	}
	fresh = append(fresh, others...)
	if moves, err = have.Renamed(moves, all, opt); err != nil {
		return moves, nil, err
	}

	// Plan streams for the fields that no column reads. The --set and --key flags for these streams are used up here.
	opt.Settings = b.set
	members, err := have.With(moves).NewFields(all, opt.Options)
	if err != nil {
		return moves, nil, err
	}
	// made is a sentence for the error messages below.
	made := ""
	if members != nil {
		made = ". This run only creates the stream " + strings.Join(members.StreamNames(), ", ")
		found = append(found, members)
		opt.Taken = append(opt.Taken, members.StreamNames()...)
		b.set = slices.DeleteFunc(slices.Clone(b.set), members.Took)
		maps.DeleteFunc(b.keys, func(stream string, _ []string) bool { return slices.Contains(members.StreamNames(), stream) })
	}

	// Plan streams for line protocol measurements that are mapped but not declared.
	lines, err := have.Measurements(heard, opt.Options)
	if err != nil {
		return moves, nil, err
	}
	if lines != nil {
		found = append(found, lines)
		opt.Taken = append(opt.Taken, lines.StreamNames()...)
	}

	// The remaining flags apply to new topics. If there are none, refuse the flags rather than ignore them.
	if len(fresh) == 0 && len(b.keys) > 0 {
		return moves, nil, errcode.Errorf(errcode.Invalid, "with --add, --key applies only to new streams, and %s is "+
			"not one%s. Nothing was changed. To change the key of an existing stream, edit its CREATE STREAM in your "+
			".sql file", strings.Join(slices.Sorted(maps.Keys(b.keys)), ", "), made)
	}
	if len(fresh) == 0 && len(b.pivots) > 0 {
		return moves, nil, errcode.Errorf(errcode.Invalid, "--pivot applies only to topics that edge.yaml does not "+
			"map yet, and no such topic was seen. Nothing was changed. To give a measurement of an existing stream "+
			"its own column, add a column with a `when` condition to edge.yaml (see docs/mapping.md)")
	}
	if len(fresh) == 0 && len(b.devices) > 0 && !moves.Some() {
		return moves, nil, errcode.Errorf(errcode.Invalid, "--devices applies only to topics that edge.yaml does not "+
			"map yet, and no such topic was seen. Nothing was changed. To discover a topic again, first delete its "+
			"mapping in edge.yaml, and its stream, rules and page in the other files")
	}
	if len(fresh) == 0 && len(b.set) > 0 {
		return moves, nil, errcode.Errorf(errcode.Invalid, "%s: with --add, --set applies only to new streams, and "+
			"`%s` is not one%s. Nothing was changed. To change an existing stream, edit its column in edge.yaml (see "+
			"docs/mapping.md)", b.set[0], b.set[0].Stream, made)
	}

	if len(fresh) > 0 {
		switch topics, err := b.find(fresh, opt.Options); {
		case err == nil:
			found = append(found, topics)
		case discover.Unreadable(err) && (len(found) > 0 || moves.Some()):
			fmt.Fprintf(talk.out, "\nOn the new topics, %v\n", err)
		default:
			return moves, nil, err
		}
	}

	for i, f := range found {
		if found[i], err = talk.confirmPlan(f, b.explain, nil); err != nil {
			return moves, nil, err
		}
	}
	for _, note := range moves.Notes {
		fmt.Fprintf(talk.out, "\n%s.\n", note)
	}
	return moves, found, nil
}

// addMessages works out the changes to a project that the messages in heard call for, shows them, and writes them. On a
// terminal it asks first.
func (b *discoverFlags) addMessages(c *cobra.Command, talk *dialog, folder string, cfg *edge.Config, heard []recording.Message) error {
	have, err := readExisting(folder, cfg)
	if err != nil {
		return err
	}

	unread := cfg.Unread()
	isFresh := func(m recording.Message) bool {
		return unread(m.Topic) && discover.Wanted(m.Topic) && len(m.Payload) > 0
	}
	fresh := slices.DeleteFunc(slices.Clone(heard), func(m recording.Message) bool { return !isFresh(m) })
	raw, err := decode.ParseTopics(b.bytes)
	isRaw := func(m recording.Message) bool { return raw.Has(m.Topic) }
	if err == nil && len(raw) > 0 && !slices.ContainsFunc(fresh, isRaw) {
		return errcode.Errorf(errcode.Invalid, "--bytes: no unmapped topic matches this filter. If edge.yaml has a "+
			"mapping for the topic, or lists it under `ignore`, delete that entry first")
	}

	old := slices.DeleteFunc(slices.Clone(heard), isFresh)
	moves, found, err := b.findNew(talk, have, fresh, old)
	if err != nil {
		return err
	}

	if len(found) == 0 && !moves.Some() {
		left, err := have.With(moves).Left(old)
		switch {
		case err != nil:
		case left != "" || len(moves.Notes) > 0:
			fmt.Fprintf(talk.out, "%s\nNothing was changed.\n", left)
		default:
			fmt.Fprintf(talk.out, "\nThe project `%s` already maps every topic that was seen. Nothing was changed.\n",
				folder)
		}
		return err
	}

	change, err := have.Add(moves, found...)
	if err != nil {
		return err
	}
	// Report what the project will still leave unread after the change.
	have.Mappings, have.LeftOut = change.Mappings, have.With(moves).LeftOut
	left, err := have.Left(heard)
	if err != nil {
		return err
	}

	fmt.Fprint(talk.out, left)
	change.Show(talk.out)
	if talk.in != nil && !talk.agrees("Write these changes?", "yes") {
		fmt.Fprintln(talk.out, "\nNothing was written.")
		return nil
	}

	if err := change.Write(); err != nil {
		return err
	}
	fmt.Fprintf(talk.out, "\nWritten. If %s up is running in this folder, the changes take effect immediately.\n",
		program(c))
	return nil
}

// readExisting reads the mappings, the SQL and YAML files and the dashboard names of the project in dir.
func readExisting(dir string, cfg *edge.Config) (have discover.Folder, err error) {
	have = discover.Folder{Dir: dir, Mappings: cfg.Mappings, LeftOut: cfg.LeftOut, DefaultPage: document.DefaultName}
	have.EdgeFile = folder.Settings(filepath.Join(dir, "edge.yaml"))
	have.Files, err = folder.Texts(dir)

	kinds := []document.Kind{{Key: "page", Kind: ddl.KindPage, Check: func(func(any) error) error { return nil }}}
	for _, f := range have.Files {
		if strings.EqualFold(filepath.Ext(f.Name), ".sql") {
			continue
		}
		pages, _, _ := document.Read(f, kinds) // apply reports errors in it
		for _, page := range pages {
			have.Pages = append(have.Pages, page.Name)
		}
	}
	return have, err
}
