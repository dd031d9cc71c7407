package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"signalbox/cmd/config"
	"signalbox/cmd/signalbox/discover"
	"signalbox/cmd/signalbox/replay"
	"signalbox/core"
	"signalbox/edge/decode"
	"signalbox/edge/decode/protobuf"
	"signalbox/edge/recording"
	"signalbox/engine/column/text"
	"signalbox/internal/errcode"
	"signalbox/internal/wording"
)

const discoverHelp = `Listen to a broker for a minute, infer what the devices send, and write a folder that signalbox up runs.

BROKER is an address such as 10.0.0.5, mqtt://10.0.0.5:1883 or mqtts://broker.example.com, or any source in docs/sources.md:
kafka://10.0.0.5:9092, or with --listen http://127.0.0.1:8086. FILE is the output of signalbox record or mosquitto_sub -v.
The folder gets edge.yaml (mappings), pipeline.sql (streams and tables), rules.yaml (alerts) and page.yaml (dashboard).
Ctrl-C stops listening early; the files are still written.

Each stream is shown as a card with its first rows, device key, time, units and no-data timeout. On a terminal you confirm
or correct each card. Without a terminal nothing is asked, and the cards show the flags that correct them.

--add FOLDER is for new devices: it adds what the folder does not read yet, shows the change first, and leaves what you wrote as it is.

You are prompted for a password if the broker requires one. Scripts set SIGNALBOX_EDGE_MQTT_USERNAME and SIGNALBOX_EDGE_MQTT_PASSWORD.`

// discoverFlags are the flags of discover.
type discoverFlags struct {
	brokerFlags
	keys, pivots map[string][]string // columns of --key and --pivot, by stream
	devices      []discover.Devices
	set          []discover.Setting
	bytes        []string

	formats map[string]string // --decode
	explain bool
}

func discoverCommand() *cobra.Command {
	var b discoverFlags
	var keys, pivots, devices, settings []string
	listen := time.Minute
	add := ""
	c := &cobra.Command{
		Use:   "discover BROKER|FILE [FOLDER]",
		Short: "Find out what devices send, and write the configuration for it",
		Long:  discoverHelp,
		Args:  cobra.MaximumNArgs(2),
	}

	b.flags(c)
	config.DurationVar(c.Flags(), &listen, "for", listen, "how long to listen")
	c.Flags().StringVar(&b.schema, "schema", "", "the .proto file, or descriptor set, for protobuf messages")
	c.Flags().StringVar(&add, "add", "", "extend this project folder with new topics and fields, from its broker or "+
		"from FILE")
	c.Flags().StringArrayVar(&keys, "key", nil, "STREAM=COLUMN,COLUMN: the columns that identify a device; - for none")
	c.Flags().StringArrayVar(&pivots, "pivot", nil, "STREAM=COLUMN: the column that holds measurement names; "+
		"each name gets a column; - for none")
	c.Flags().StringArrayVar(&devices, "devices", nil,
		"a topic with {name} at each level that names a device, and + or # where none does: 'shop/{freezer}/+'")
	c.Flags().StringArrayVar(&b.bytes, "bytes", nil, "topic filter for raw binary payloads; define their columns "+
		"with --set")
	c.Flags().StringArrayVar(&settings, "set", nil, "STREAM.COLUMN.KEY=VALUE: override a column setting, such as "+
		"shop.t1.divide=10, shop.t1.no_value=-40, shop.t1.name=celsius or shop.time.from=measured")
	c.Flags().StringToStringVar(&b.formats, "decode", nil,
		"TOPIC=TYPE or STREAM.COLUMN=FORMAT: the protobuf type or binary frame format, if several fit")
	c.Flags().BoolVar(&b.explain, "explain", false, "print every finding, not only the first three of each stream")

	c.RunE = func(c *cobra.Command, args []string) error {
		for _, text := range settings {
			s, err := discover.ParseSetting(text)
			if err != nil {
				return err
			}
			b.set = append(b.set, s)
		}
		for _, topic := range devices {
			if err := discover.Devices(topic).Check(); err != nil {
				return err
			}
			b.devices = append(b.devices, discover.Devices(topic))
		}

		var err error
		if b.keys, err = columnsByStream("--key", keys, "shop=site,freezer"); err != nil {
			return err
		}
		if b.pivots, err = columnsByStream("--pivot", pivots, "plant=tag"); err != nil {
			return err
		}

		// The schema path must be absolute, because the agent may run in another folder.
		if b.schema != "" {
			if b.schema, err = filepath.Abs(b.schema); err != nil {
				return err
			}
			if _, err := protobuf.Open(b.schema); err != nil { // fail before listening for a minute
				return errcode.Errorf(errcode.Invalid, "--schema: %w", err)
			}
		}

		if strings.HasPrefix(add, "--") {
			return errcode.Errorf(errcode.Invalid, "put the folder name right after --add, before other flags: "+
				"%s discover --add FOLDER %s …", program(c), add)
		}

		if add != "" && len(args) < 2 {
			broker, yes, err := isNewProject(add)
			if err != nil {
				return err
			}
			if !yes {
				return b.add(c, add, args, listen)
			}
			// The folder has no edge.yaml to extend, so this is an ordinary discover into it.
			if len(args) == 0 {
				args = []string{broker}
			}
			add, args = "", append(args, add)
		}

		if add != "" || len(args) == 0 {
			return errcode.Errorf(errcode.Invalid, "usage: %s discover BROKER FOLDER, or: %[1]s discover --add FOLDER",
				program(c))
		}
		return b.discover(c, args, listen)
	}
	return c
}

// columnsByStream parses the STREAM=COLUMN,COLUMN values of a repeatable flag.
func columnsByStream(flag string, values []string, example string) (map[string][]string, error) {
	out := map[string][]string{}
	for _, value := range values {
		stream, columns, ok := strings.Cut(value, "=")
		if !ok {
			return nil, errcode.Errorf(errcode.Invalid, "%s %s: expected STREAM=COLUMN,COLUMN, such as %[1]s %[3]s",
				flag, value, example)
		}
		// A later --key replaces an earlier one. Values of --pivot add up, because several suggestions may each offer a
		// column.
		if flag != "--pivot" {
			out[stream] = nil
		}
		out[stream] = append(out[stream], discover.KeyColumns(columns)...)
	}
	return out, nil
}

// discover collects messages from the broker or file in args[0], infers a project from them, and writes it to a folder.
func (b *discoverFlags) discover(c *cobra.Command, args []string, listen time.Duration) error {
	folder := "signalbox"
	if len(args) > 1 {
		folder = args[1]
	}

	talk := newDialog(c)
	if err := confirmOverwrite(talk, folder); err != nil {
		return err
	}
	if err := b.confirmDroppedFlags(talk, folder); err != nil {
		return err
	}

	heard, err := b.collect(c.Context(), talk, args[0], listen)
	if err != nil {
		return err
	}

	messages := heard.Messages()
	topics := b.topics
	if b.broker.Source != nil {
		topics = nil
	} else if wanted, err := decode.ParseTopics(topics); err == nil && c.Flags().Changed("topic") {
		// A broker has filtered the messages already, but a file also contains other topics.
		all := messages
		messages = slices.DeleteFunc(slices.Clone(all), func(m recording.Message) bool { return !wanted.Has(m.Topic) })
		if len(messages) == 0 && len(all) > 0 {
			return errcode.Errorf(errcode.NotFound, "--topic %s: no message in %s matches this filter. "+
				"An example topic is %q", strings.Join(topics, ", "), args[0], all[0].Topic)
		}
	}

	if len(messages) == 0 {
		return errcode.Errorf(errcode.NotFound, "no message arrived from %s in %v. Check that devices publish there, "+
			"or listen longer: --for 10m. If your broker login is limited to certain topics, name them: "+
			"--topic 'shop/#'",
			args[0], listen)
	}

	found, err := b.find(messages, discover.Options{Topics: topics})
	if err != nil {
		return err
	}
	if err := b.write(talk, found, folder); err != nil {
		return err
	}

	if talk.in == nil {
		fmt.Fprintln(talk.out, "\nThe numbered options are not applied. To use one, run discover again with its flags.")
	}
	fmt.Fprintf(talk.out, "\nWrote the folder %s with edge.yaml, pipeline.sql, rules.yaml and page.yaml. "+
		"Now type:\n\n  %s up %s\n", folder, program(c), discover.ShellWord(folder))
	return nil
}

// write writes the folder at once and after each correction, so that Ctrl-C at a prompt loses nothing.
func (b *discoverFlags) write(talk *dialog, found *discover.Plan, folder string) error {
	save := func(plan *discover.Plan) error { return plan.Write(folder, b.password) }
	_, err := talk.confirmPlan(found, b.explain, save)
	return err
}

// find infers streams and their mappings from messages.
func (b *discoverFlags) find(messages []recording.Message, opt discover.Options) (*discover.Plan, error) {
	// The first signal only ended the listening. From here on, a signal ends the program.
	signal.Reset(os.Interrupt, syscall.SIGTERM)
	opt.Broker, opt.Zone, opt.Now, opt.Schema = b.broker, discover.LocalZone(), time.Now(), b.schema
	opt.Engine = core.EngineOptions()
	found, err := discover.Infer(messages, b.withOverrides(opt))
	if err != nil {
		return nil, fmt.Errorf("%w%s", err, found.Explain())
	}
	return found, nil
}

// withOverrides adds the corrections that the user gave as flags to opt.
func (b *discoverFlags) withOverrides(opt discover.Options) discover.Options {
	opt.Keys = b.keys
	opt.Pivots = b.pivots
	opt.Devices = b.devices
	opt.Settings = b.set
	opt.Bytes = b.bytes
	opt.Formats = b.formats
	return opt
}

// confirmDroppedFlags asks for confirmation if the folder was generated with flags that this run neither repeats nor
// replaces. Without a terminal it only prints a note.
func (b *discoverFlags) confirmDroppedFlags(talk *dialog, folder string) error {
	flags := text.Visible(strings.Join(discover.Forgotten(folder, b.withOverrides(discover.Options{})), " "))
	switch {
	case flags == "":
	case talk.in == nil:
		fmt.Fprintf(talk.out, "This run does not apply the flags that the folder `%s` was generated with. "+
			"To apply them, run discover again with: %s\n", folder, flags)
	case !talk.agrees(fmt.Sprintf("The folder `%s` was generated with %s. Regenerate it without these flags?", folder, flags), "no"):
		return errcode.Errorf(errcode.Conflict, "nothing was changed. Run discover again with: %s", flags)
	}
	return nil
}

// confirmOverwrite fails if discover would overwrite files that the user has edited, unless the user agrees. It runs
// before the listening, so that the user does not wait a minute for a refusal.
func confirmOverwrite(talk *dialog, folder string) error {
	edited := discover.Edited(folder)
	if len(edited) == 0 {
		return nil
	}

	names := filepath.Join(folder, strings.Join(edited, ", "))
	if talk.in != nil && talk.agrees("This would overwrite your edits of "+names+". To keep them, answer no and use "+
		"discover --add. Overwrite?", "no") {
		return nil
	}
	return errcode.Errorf(errcode.Conflict, "%s was not overwritten, because it was edited or written by hand. "+
		"Name another folder, or add new devices with --add", names)
}

// collect gathers the messages to analyze. If from is a file it reads that, and otherwise it listens at that address.
func (b *discoverFlags) collect(ctx context.Context, talk *dialog, from string, listen time.Duration) (*discover.Listener, error) {
	heard := &discover.Listener{}
	if info, err := os.Stat(from); err == nil && !info.IsDir() {
		if b.broker.URL == "" {
			b.broker.URL = "tcp://127.0.0.1:1883"
			fmt.Fprintf(talk.err, "The input is a file, so your broker's address is unknown. The generated edge.yaml "+
				"connects to %s; change mqtt.brokers there if needed\n", b.broker.URL)
		}
		return heard, readFile(from, heard, talk.err)
	}

	begun := time.Time{}
	streams := 0
	progress := func() string {
		messages, topics := heard.Heard()
		if begun.IsZero() {
			begun = time.Now()
		}
		// Update the number of streams only every third second.
		if passed := time.Since(begun); int(passed.Seconds())%3 == 0 {
			streams = heard.Streams()
		}
		left := max(0, listen-time.Since(begun)).Round(time.Second)
		return fmt.Sprintf("%v left: %s on %s, %s so far",
			left, wording.Count(messages, "message"), wording.Count(topics, "topic"), wording.Count(streams, "stream"))
	}
	return heard, b.listen(ctx, talk, from, listen, heard.Add, progress)
}

// readFile adds the messages of a recording (plain, gzip or zstd) to heard. It skips invalid lines, and reports the
// first one and their number.
func readFile(name string, heard *discover.Listener, says io.Writer) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()

	plain, err := replay.Decompress(file)
	if err != nil {
		return errcode.Errorf(errcode.Invalid, "%s: %w", name, err)
	}

	wrong := 0
	var first *recording.LineError
	for m, err := range recording.Messages(plain) {
		switch {
		case errors.As(err, &first) && wrong == 0:
			wrong++
			fmt.Fprintf(says, "%s: %v: skipped\n", name, first)
		case errors.As(err, new(*recording.LineError)):
			wrong++
		case err != nil:
			return errcode.Errorf(errcode.Invalid, "%s: %w", name, err)
		default:
			heard.Add(m)
		}
	}

	if wrong > 1 {
		fmt.Fprintf(says, "%s: %d lines were skipped\n", name, wrong)
	}
	return nil
}

// dialog is a command's input and output for prompts.
type dialog struct {
	in       *bufio.Reader // nil unless standard input and standard error are terminals
	out, err io.Writer
	terminal bool // standard error is a terminal
	ended    bool // the last prompt was answered with Ctrl-D
}

func newDialog(c *cobra.Command) *dialog {
	d := &dialog{out: c.OutOrStdout(), err: c.ErrOrStderr(), terminal: term.IsTerminal(int(os.Stderr.Fd()))}
	if d.terminal && term.IsTerminal(int(os.Stdin.Fd())) {
		d.in = bufio.NewReader(os.Stdin)
	}
	return d
}

// ask prompts for a line, and returns the default answer, standard, if the answer is empty or Ctrl-D. If standard is
// "yes" or "no", it asks again until the answer is a yes or a no.
func (d *dialog) ask(text, standard string) string {
	if standard != "" {
		text += " [" + standard + "]"
	}
	fmt.Fprint(d.err, text+" ")

	line, err := d.in.ReadString('\n')
	d.ended = err != nil
	line = strings.TrimSpace(line)
	if d.ended || line == "" {
		return standard
	}

	if (standard == "yes" || standard == "no") && !slices.Contains([]string{"y", "yes", "n", "no"}, strings.ToLower(line)) {
		return d.ask("Write yes or no:", standard)
	}
	return line
}

// agrees asks a yes-or-no question. Ctrl-D counts as no, whatever the default is.
func (d *dialog) agrees(text, standard string) bool {
	return strings.HasPrefix(strings.ToLower(d.ask(text, standard)), "y") && !d.ended
}

// secret asks for a password, which is not shown.
func (d *dialog) secret(text string) (string, error) {
	fmt.Fprint(d.err, text+" ")
	b, err := term.ReadPassword(int(os.Stdin.Fd()))
	fmt.Fprintln(d.err)
	return string(b), err
}

// program returns the name of this program for suggested commands. It includes the path with which the program was
// called, so that the user can paste the commands.
func program(c *cobra.Command) string {
	if name := c.Root().Name(); filepath.Base(os.Args[0]) != name {
		return name
	}
	return os.Args[0]
}

var errNeedsLogin = errors.New("the broker requires a user name and a password: set SIGNALBOX_EDGE_MQTT_USERNAME and " +
	"SIGNALBOX_EDGE_MQTT_PASSWORD")
