package config

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"signalbox/internal/errcode"
	"signalbox/internal/spelling"
	"signalbox/internal/yamlfile"
)

// maxTypoDistance is the largest edit distance at which a variable counts as a misspelling of a setting, even without
// the full prefix.
const maxTypoDistance = 2

// injected matches the variables that an orchestrator such as Kubernetes adds to every container for a service that is
// named like this program. Examples are SIGNALBOX_CORE_SERVICE_HOST and SIGNALBOX_CORE_PORT_8080_TCP_ADDR.
var injected = regexp.MustCompile(`(^|_)SERVICE_(HOST|PORT)|_(TCP|UDP|SCTP)(_(ADDR|PORT|PROTO))?$`)

// applyEnv sets the keys that have an environment variable. An unknown variable that has the prefix, or nearly spells a
// setting, is an error like an unknown key in the file. Otherwise nobody would notice that it has no effect.
func applyEnv(v reflect.Value, src Source) error {
	if src.EnvPrefix == "" {
		return nil
	}

	environ := src.Environ
	if environ == nil {
		environ = os.Environ
	}
	given := map[string]string{}
	for _, pair := range environ() {
		if name, text, ok := strings.Cut(pair, "="); ok {
			given[name] = text
		}
	}

	var known []string
	secrets := map[string]bool{} // variables that secrets refer to with env:NAME
	err := walk(v, "", func(k key) error {
		name := src.EnvPrefix + strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(k.path))
		known = append(known, name)
		if text := given[name]; text != "" {
			if err := yamlfile.Set(k.value, text); err != nil {
				return errcode.Errorf(errcode.Invalid, "environment %s: %w", name, err)
			}
		}
		if ref, ok := strings.CutPrefix(k.value.String(), "env:"); ok && k.field.Tag.Get("secret") == "true" {
			secrets[ref] = true
		}
		return nil
	})
	if err != nil {
		return err
	}
	return unknownEnv(given, known, secrets, src)
}

// unknownEnv returns an error for the first variable, by name, that seems to be meant as a setting but is not one.
func unknownEnv(given map[string]string, known []string, secrets map[string]bool, src Source) error {
	// The family of the prefix SIGNALBOX_CORE_ is SIGNALBOX.
	family, _, _ := strings.Cut(src.EnvPrefix, "_")

	var names []string
	for name := range given {
		if strings.HasPrefix(name, family+"_") && !slices.Contains(known, name) && !secrets[name] {
			names = append(names, name)
		}
	}
	slices.Sort(names)

	for _, name := range names {
		near := slices.MinFunc(known, func(a, b string) int { return spelling.Distance(name, a) - spelling.Distance(name, b) })
		distance := spelling.Distance(name, near)
		ours := strings.HasPrefix(name, src.EnvPrefix)
		isServiceLink := injected.MatchString(name) || (strings.HasSuffix(name, "_PORT") && strings.Contains(given[name], "://"))
		// With the full prefix, up to half of the rest of the name may differ.
		isTypo := distance <= maxTypoDistance || (ours && distance <= (len(name)-len(src.EnvPrefix))/2)

		switch {
		case ours && isServiceLink:
		case isTypo:
			return errcode.Errorf(errcode.Invalid, "environment %s: unknown setting; did you mean %s?", name, near)
		case ours:
			return errcode.Errorf(errcode.Invalid, "environment %s: unknown setting; --print-config shows all of them",
				name)
		}
	}
	return nil
}
