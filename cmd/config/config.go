// Package config fills a tagged struct from defaults, a YAML file, the environment and flags, in that order, and prints
// the result.
//
// An unknown key, also as an environment variable, is refused with its position and the nearest known key. A secret is
// never printed. The package does not know what the keys mean: each component declares its own Config struct.
//
// These struct tags are supported:
//
//   - yaml:"key" names a key, and yaml:",inline" takes over the keys of a struct.
//   - default:"v" is the key's default, and help:"…" describes the key and the reason for its default.
//   - secret:"true" marks a value that may be given as file:PATH or env:NAME, and is never shown. In a secret map, each
//     value is a secret.
//   - reload:"true" keeps a secret in the form file:PATH or ${file:PATH}, so that package secretfile can read it again.
//   - file:"true" marks a file name, which may be relative to the configuration file.
//   - given:"Field", on a uint64, names a bool in the same struct that says whether any source has set the key.
package config

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"signalbox/internal/errcode"
	"signalbox/internal/textfile"
	"signalbox/internal/yamlfile"
)

// Source says where values come from besides the defaults.
type Source struct {
	File      string            // YAML file, or "" for none
	Dir       string            // where relative paths are also looked up; "" means the directory of File
	EnvPrefix string            // for example SIGNALBOX_CORE_
	Environ   func() []string   // os.Environ when nil
	Flags     map[string]string // by path, for example "mqtt.broker"
}

// key is one settable value of a struct, or a section of them.
type key struct {
	path  string
	field reflect.StructField
	value reflect.Value
}

// Load fills cfg, a pointer to a struct.
func Load(cfg any, src Source) error {
	v := reflect.ValueOf(cfg).Elem()
	yamlfile.SetDefaults(v)
	for _, record := range watchGiven(v) {
		defer record()
	}

	if src.File != "" {
		if err := loadFile(cfg, src.File); err != nil {
			return err
		}
	}
	if err := applyEnv(v, src); err != nil {
		return err
	}
	if err := applyFlags(v, src.Flags); err != nil {
		return err
	}

	return resolveFiles(v, cmp.Or(src.Dir, filepath.Dir(src.File)))
}

// watchGiven implements the tag given. It replaces the default of each such key with a marker, and returns functions to
// call after loading. They set the bool that the tag names, and restore the default if no source has overwritten the
// marker.
func watchGiven(section reflect.Value) (record []func()) {
	const marker = math.MaxUint64 - 1
	for field, value := range section.Fields() {
		if isSection(field.Type) {
			record = append(record, watchGiven(value)...)
		} else if name := field.Tag.Get("given"); name != "" {
			byDefault := value.Uint()
			value.SetUint(marker)
			record = append(record, func() {
				section.FieldByName(name).SetBool(value.Uint() != marker)
				if value.Uint() == marker {
					value.SetUint(byDefault)
				}
			})
		}
	}
	return record
}

func loadFile(cfg any, path string) error {
	text, err := textfile.ReadFile(os.ReadFile, path)
	if errors.Is(err, textfile.ErrNotText) {
		return err
	}
	if err != nil {
		return fmt.Errorf("config file: %w", err)
	}

	docs, err := yamlfile.Parse(path, text)
	switch {
	case err != nil:
		return err
	case len(docs) > 1:
		return docs[1].Errorf("a second YAML document begins here: remove the --- line, or merge the two")
	case len(docs) == 0:
		return nil
	}

	docs[0].StraightQuotes()
	return errors.Join(docs[0].Decode(cfg)...)
}

// keys yields the keys and sections of one struct, in order. The keys of a yaml:",inline" struct count as keys of the
// enclosing struct.
func keys(v reflect.Value) iter.Seq[key] {
	return func(yield func(key) bool) {
		for f, value := range v.Fields() {
			name, option, _ := strings.Cut(f.Tag.Get("yaml"), ",")
			switch {
			case option == "inline" && isSection(f.Type):
				for k := range keys(value) {
					if !yield(k) {
						return
					}
				}
			case f.IsExported() && name != "" && name != "-":
				if !yield(key{name, f, value}) {
					return
				}
			}
		}
	}
}

// isSection reports whether a field is a nested struct of keys.
func isSection(t reflect.Type) bool { return t.Kind() == reflect.Struct }

// isList reports whether a value is a list of sections.
func isList(v reflect.Value) bool { return v.Kind() == reflect.Slice && isSection(v.Type().Elem()) }

// walk calls fn for every scalar, list and map key of a struct, in order.
func walk(v reflect.Value, prefix string, fn func(key) error) error {
	for k := range keys(v) {
		k.path = join(prefix, k.path)
		do := fn
		if isSection(k.field.Type) {
			do = func(k key) error { return walk(k.value, k.path, fn) }
		}
		if err := do(k); err != nil {
			return err
		}
	}
	return nil
}

func join(prefix, name string) string {
	if prefix == "" {
		return name
	}
	return prefix + "." + name
}

// Defaults returns a configuration with the values of its default tags, which are the only place where defaults are
// defined.
func Defaults[T any]() T {
	var cfg T
	return Fill(cfg)
}

// Fill returns cfg with its zero fields set to their defaults.
func Fill[T any](cfg T) T {
	yamlfile.SetDefaults(reflect.ValueOf(&cfg).Elem())
	return cfg
}

func applyFlags(v reflect.Value, flags map[string]string) error {
	left := maps.Clone(flags)
	err := walk(v, "", func(k key) error {
		text, ok := flags[k.path]
		if !ok {
			return nil
		}
		delete(left, k.path)
		if err := yamlfile.Set(k.value, text); err != nil {
			return errcode.Errorf(errcode.Invalid, "flag --%s: %w", flagName(k.path), err)
		}
		return nil
	})

	for p := range left {
		return errcode.Errorf(errcode.Invalid, "flag --%s: unknown key", flagName(p))
	}
	return err
}

// resolveFiles resolves the file names in a configuration against folder, and replaces references to secrets with their
// values.
func resolveFiles(v reflect.Value, folder string) error {
	return walk(v, "", func(k key) error {
		if isList(k.value) {
			for i := range k.value.Len() {
				if err := resolveFiles(k.value.Index(i), folder); err != nil {
					return fmt.Errorf("%s: %d: %w", k.path, i+1, err)
				}
			}
		}

		if k.field.Tag.Get("file") == "true" {
			k.value.SetString(beside(folder, k.value.String()))
		}
		if k.field.Tag.Get("secret") != "true" {
			return nil
		}
		return resolveSecrets(k, folder)
	})
}

// resolveSecrets replaces the references in a string, or in the values of a map.
func resolveSecrets(k key, folder string) error {
	reloads := k.field.Tag.Get("reload") == "true"
	resolve := func(path, ref string) (string, error) {
		text, err := secret(ref, folder)
		if err == nil && text == ref && k.value.Kind() == reflect.Map {
			text, err = embeddedSecrets(ref, folder, reloads)
		}
		if err != nil {
			return "", errcode.Errorf(errcode.Invalid, "config key %s: %w", path, err)
		}
		if file, ok := strings.CutPrefix(ref, "file:"); ok && reloads {
			return "file:" + beside(folder, file), nil
		}
		return text, nil
	}

	if k.value.Kind() == reflect.String {
		text, err := resolve(k.path, k.value.String())
		k.value.SetString(text)
		return err
	}

	values, _ := k.value.Interface().(map[string]string)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		text, err := resolve(join(k.path, name), values[name])
		if err != nil {
			return err
		}
		values[name] = text
	}
	return nil
}

var embedded = regexp.MustCompile(`\$\{((?:file|env):[^}]+)\}`)

// embeddedSecrets replaces the references within a value such as "Bearer ${env:TOKEN}", as receivers write them. With
// keepsFiles, it only checks the references to files.
func embeddedSecrets(value, folder string, keepsFiles bool) (text string, err error) {
	text = embedded.ReplaceAllStringFunc(value, func(match string) string {
		ref := embedded.FindStringSubmatch(match)[1]
		resolved, failure := secret(ref, folder)
		err = cmp.Or(err, failure)
		if file, ok := strings.CutPrefix(ref, "file:"); ok && keepsFiles {
			return "${file:" + beside(folder, file) + "}"
		}
		return resolved
	})
	return text, err
}

// beside resolves a relative path against folder if the file exists there and not in the current directory. Otherwise
// it returns path unchanged.
func beside(folder, path string) string {
	if path == "" || filepath.IsAbs(path) {
		return path
	}

	there := filepath.Join(folder, path)
	if _, err := os.Stat(path); err == nil {
		return path
	}
	if _, err := os.Stat(there); err != nil {
		return path
	}
	return there
}

// secret returns the value that a file:PATH or env:NAME reference stands for. Any other string is returned unchanged.
func secret(ref, folder string) (string, error) {
	if path, ok := strings.CutPrefix(ref, "file:"); ok {
		b, err := textfile.ReadFile(os.ReadFile, beside(folder, path))
		if err != nil {
			return "", fmt.Errorf("secret file: %w", err)
		}
		return strings.TrimRight(string(b), "\n"), nil
	}

	if name, ok := strings.CutPrefix(ref, "env:"); ok {
		s, found := os.LookupEnv(name)
		if !found {
			return "", fmt.Errorf("environment variable %s of the secret is not set", name)
		}
		return s, nil
	}
	return ref, nil
}
