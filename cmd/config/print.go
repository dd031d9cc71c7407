package config

import (
	"cmp"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"signalbox/internal/quantity"
)

// Print writes the effective values as YAML, each with its default and the reason for it.
// Secrets are shown as (set) or empty.
func Print(w io.Writer, cfg any) { printSection(w, reflect.ValueOf(cfg).Elem(), "") }

func printSection(w io.Writer, v reflect.Value, indent string) {
	for k := range keys(v) {
		help := k.field.Tag.Get("help")
		if !isSection(k.field.Type) {
			fmt.Fprintf(w, "%s%s: %s # default %s; %s\n",
				indent, k.path, render(k), cmp.Or(k.field.Tag.Get("default"), "none"), help)
			if isList(k.value) {
				for i := range k.value.Len() {
					fmt.Fprintf(w, "%s  - # %d\n", indent, i)
					printSection(w, k.value.Index(i), indent+"    ")
				}
			}
			continue
		}

		if help != "" {
			help = " # " + help
		}
		fmt.Fprintf(w, "%s%s:%s\n", indent, k.path, help)
		printSection(w, k.value, indent+"  ")
	}
}

// render formats the value of a key as YAML. It hides secrets, and leaves a list of sections to printSection.
func render(k key) string {
	isEmpty := k.value.IsZero() || (k.value.Kind() == reflect.Map && k.value.Len() == 0)
	switch {
	case k.field.Tag.Get("secret") == "true" && !isEmpty:
		return "(set)"
	case isList(k.value):
		return ""
	}
	return oneLine(k.value)
}

// oneLine formats a value in YAML's flow style.
func oneLine(v reflect.Value) string {
	var parts []string
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return "null"
		}
		return oneLine(v.Elem())
	case reflect.String:
		return strconv.Quote(v.String())
	case reflect.Slice:
		for _, item := range v.Seq2() {
			if item.CanInt() {
				item = reflect.ValueOf(fmt.Sprint(item)) // scripts expect these in quotes
			}
			parts = append(parts, oneLine(item))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case reflect.Map:
		for name, value := range v.Seq2() {
			parts = append(parts, mapKey(name.String())+": "+oneLine(value))
		}
		slices.Sort(parts)
		return "{" + strings.Join(parts, ", ") + "}"
	}
	return fmt.Sprint(v)
}

var plainKey = regexp.MustCompile(`^\w[\w.-]*$`)

// mapKey quotes a key only if YAML could read it as something else.
func mapKey(name string) string {
	if plainKey.MatchString(name) {
		return name
	}
	return strconv.Quote(name)
}

// flagName turns a path into a flag name: mqtt.client_id becomes mqtt-client-id.
func flagName(path string) string { return strings.NewReplacer(".", "-", "_", "-").Replace(path) }

// Command returns a command whose flags are the keys of cfg (a pointer to a
// struct with tags), with --config and --print-config, and which calls run with cfg filled.
func Command(use, short, envPrefix string, cfg any, run func(*cobra.Command) error) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Args: cobra.NoArgs, SilenceUsage: true, SilenceErrors: true}
	collect := bindFlags(cmd.Flags(), cfg)
	file := cmd.Flags().String("config", "", "YAML file; every key is optional")
	show := cmd.Flags().Bool("print-config", false, "print the effective settings with defaults and descriptions, and exit")

	cmd.RunE = func(c *cobra.Command, _ []string) error {
		if err := Load(cfg, Source{File: *file, EnvPrefix: envPrefix, Flags: collect()}); err != nil {
			return err
		}
		if *show {
			Print(c.OutOrStdout(), cfg)
			return nil
		}
		return run(c)
	}
	return cmd
}

// duration is a flag value that is parsed like a duration in a configuration file.
type duration time.Duration

func (d *duration) Type() string { return "duration" }

func (d *duration) String() string {
	if *d == 0 {
		return "0" // pflag leaves this default out of the help
	}
	return time.Duration(*d).String()
}

// Set implements pflag.Value.
func (d *duration) Set(text string) error {
	length, err := quantity.Duration(text)
	*d = duration(length)
	return err
}

// DurationVar declares a duration flag that has the same syntax as durations in a configuration file. usual is its
// default.
func DurationVar(fs *pflag.FlagSet, to *time.Duration, name string, usual time.Duration, usage string) {
	*to = usual
	fs.Var((*duration)(to), name, usage)
}

// bindFlags declares one flag for each scalar key and returns a function that collects those that were set.
func bindFlags(fs *pflag.FlagSet, cfg any) func() map[string]string {
	paths := map[string]string{}
	_ = walk(reflect.ValueOf(cfg).Elem(), "", func(k key) error {
		if k.value.Kind() == reflect.Map || (k.value.Kind() == reflect.Slice && k.value.Type().Elem().Kind() != reflect.String) {
			return nil // maps and lists of anything but strings get no flag
		}

		name := flagName(k.path)
		paths[name] = k.path
		usage := k.field.Tag.Get("help")
		if d := k.field.Tag.Get("default"); d != "" {
			usage += " (default " + d + ")"
		}

		fs.String(name, "", usage)
		if k.value.Kind() == reflect.Bool {
			fs.Lookup(name).NoOptDefVal = "true"
		}
		return nil
	})

	return func() map[string]string {
		set := map[string]string{}
		fs.Visit(func(f *pflag.Flag) {
			if p, ok := paths[f.Name]; ok {
				set[p] = f.Value.String()
			}
		})
		return set
	}
}
