// Package central holds the configuration that an agent gets from the core: it downloads, validates and stores it.
//
// It treats the core as untrusted for anything but mappings and wire.Settings. It does not apply a configuration.
package central

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"signalbox/edge/decode"
	"signalbox/edge/reduce/reducesql"
	"signalbox/edge/wire"
	"signalbox/internal/statefile"
	"signalbox/internal/yamlfile"
)

// Config is one version of the central configuration. The zero value changes nothing in the local configuration.
type Config struct {
	wire.Settings `yaml:",inline"`
	Mappings      []decode.Mapping `yaml:"mappings"`
	LeftOut       []string         `yaml:"left_out"`
}

// Parse reads and validates the body of a wire.PartConfig.
func Parse(version, text string) (c Config, err error) {
	nodes, err := yamlfile.Parse(version, []byte(text))
	for _, n := range nodes {
		err = errors.Join(append(n.Decode(&c), err)...)
	}

	if err == nil {
		err = c.extend(text)
	}
	if err == nil && c.Mappings != nil {
		err = decode.CheckCentral(c.Mappings)
	}
	if err == nil && c.Reduce != nil {
		_, err = reducesql.Compile(*c.Reduce)
	}
	return c, errors.Join(err, c.Validate())
}

// extend fills in the settings that older agents would refuse as unknown YAML keys. The core therefore sends them in a
// comment at the end of text; see wire.Extensions.
func (c *Config) extend(text string) error {
	extensions, err := wire.ExtensionsOf(text)
	c.LeftOut = extensions.LeftOut
	if c.Reduce != nil && extensions.Late != "" {
		c.Reduce.Late = extensions.Late
	}

	for i := range c.Mappings {
		for j := range c.Mappings[i].Columns {
			if empty, set := extensions.Empty[fmt.Sprintf("%d.%d", i, j)]; set {
				c.Mappings[i].Columns[j].Empty = empty
			}
		}
		if repeated, set := extensions.Repeated[i]; set {
			c.Mappings[i].Time.Repeated = repeated
		}
	}
	return err
}

// maxEarlier bounds the earlier versions to which an agent can be rolled back without a trial.
const maxEarlier = 16

// Store keeps the last good version on disk. A new version must first pass a trial, in which it decodes recent messages
// (see Samples.Trial). Store is not safe for concurrent use.
type Store struct {
	Version, Text string
	Earlier       []string // versions that were in effect, oldest first

	// Rejected is the last version that failed its trial, and Why is the error. The trial is not repeated, because
	// other samples might let the version pass.
	Rejected, Why string

	path string
}

// OpenStore reads the store in an agent's data directory. If that fails, it returns an empty store along with the
// error.
func OpenStore(dir string) (*Store, error) {
	path := filepath.Join(dir, "central.json")
	s, err := statefile.Read[Store](path)
	s.path = path
	return &s, err
}

// Admit runs the trial of a version and remembers a rejection. If the version has had a trial, it returns the earlier
// result.
func (s *Store) Admit(version string, trial func() error) error {
	switch {
	case slices.Contains(s.Earlier, version):
		return nil
	case s.Why != "" && s.Rejected == version:
		return errors.New(s.Why)
	}

	err := trial()
	if err != nil {
		s.Rejected, s.Why = version, err.Error()
		return errors.Join(err, statefile.Write(s.path, s))
	}
	return nil
}

// Commit makes a version the one that the agent starts from.
func (s *Store) Commit(version, text string) error {
	earlier := slices.Concat(s.Earlier[max(0, len(s.Earlier)-maxEarlier):], []string{version})
	next := Store{Version: version, Text: text, Earlier: earlier, path: s.path}
	if err := statefile.Write(s.path, next); err != nil {
		return fmt.Errorf("cannot store it: %w", err)
	}
	*s = next
	return nil
}
