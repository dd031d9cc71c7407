package fleet

import (
	"bytes"
	"compress/zlib"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"sync"

	"signalbox/edge/reduce/reducesql"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/yamlfile"
)

// Bundle is one version of a wire.Part. The zero value stands for the local configuration, or for no rules.
type Bundle struct {
	Version string
	Body    []byte
	// Err is set if the bundle could not be built. Agents then keep what they have.
	Err error
}

// Desired is what agents should run under one version of the declarations. It is safe for concurrent use.
type Desired struct {
	Restore Restore
	// Merges tells agents with SQL which streams may get partial rows.
	Merges *wire.Merges

	// rules and layers compute their results on the first call.
	rules  func() Bundle
	layers func() ([]layer, error)

	// mu guards the two caches of configuration bundles. Agents that match the same layers share one bundle.
	mu      sync.Mutex
	byAgent map[string]*Bundle
	merged  map[string]*Bundle // by the names of the layers
}

// layer is one declared agent config. An agent gets all layers that match it, and each top-level key from the most
// specific layer that sets it.
type layer struct {
	name  string
	match []string
	node  *yamlfile.Node
	parks *bool // the value of park_on_stop; nil if the layer does not set it
}

// Capture returns what agents should run under the current declarations of an engine. It is cheap: parsing and encoding
// happen on first use.
func Capture(e *engine.Engine) *Desired {
	program := e.OnBoard()
	documents := e.Documents(ddl.KindAgentConfig)
	functions := &ddl.Catalog{Documents: e.Documents(ddl.KindFunction)}

	return &Desired{
		Merges: reducesql.CoreMerges(e.Declared()),
		rules: sync.OnceValue(func() Bundle {
			body, err := program.Encode()
			return bundle("", body, err)
		}),
		layers: sync.OnceValues(func() ([]layer, error) {
			layers, err := readLayers(documents)
			if err == nil {
				err = expandLayers(layers, functions)
			}
			if err != nil {
				return nil, err
			}
			return layers, nil
		}),
		byAgent: map[string]*Bundle{},
		merged:  map[string]*Bundle{},
	}
}

func readLayers(documents []ddl.Document) (layers []layer, err error) {
	for _, d := range documents {
		nodes, err := yamlfile.Parse(d.Name, []byte(d.Text))
		if err != nil {
			return nil, err
		}
		for _, node := range nodes {
			var c config
			// Errors are ignored: the document was checked when it was applied, and the agent judges any key of a later
			// release.
			node.Decode(&c)
			layers = append(layers, layer{d.Name, c.Match, node, c.Settings.ParkOnStop})
		}
	}
	return layers, nil
}

// For returns the bundles of an agent, by wire.Part.
func (d *Desired) For(agent string) [wire.Parts]Bundle {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.byAgent[agent] == nil {
		d.byAgent[agent] = d.config(agent)
	}
	return [...]Bundle{wire.PartConfig: *d.byAgent[agent], wire.PartRules: d.rules()}
}

// ParkOnStop returns the centrally configured park_on_stop of an agent, or nil if the agent's local setting applies.
func (d *Desired) ParkOnStop(agent string) *bool {
	layers, _ := d.layersOf(agent) // For reports the error
	for _, l := range layers {
		if l.parks != nil {
			return l.parks
		}
	}
	return nil
}

// layersOf returns the layers that match an agent, the most specific one first.
func (d *Desired) layersOf(agent string) ([]layer, error) {
	layers, err := d.layers()
	rank := func(l layer) int { return specificity(l.match, agent) }
	layers = slices.DeleteFunc(slices.Clone(layers), func(l layer) bool { return rank(l) < 0 })
	slices.SortStableFunc(layers, func(a, b layer) int { return rank(b) - rank(a) })
	return layers, err
}

// config returns the merged configuration of an agent. The caller holds d.mu.
func (d *Desired) config(agent string) *Bundle {
	layers, err := d.layersOf(agent)
	if len(layers) == 0 {
		return &Bundle{Err: err}
	}

	names := ""
	for _, l := range layers {
		names += l.name + "\x00"
	}

	if d.merged[names] == nil {
		merged, extensions := splitExtensions(merge(layers))
		text, err := merged.Write()
		d.merged[names] = new(bundle(layers[0].name+"@", []byte(extensions.AppendTo(text)), err))
	}
	return d.merged[names]
}

// merge combines layers, the most specific one first, into one document with sorted keys. It leaves out name and match,
// so that adding an agent to a rollout does not change the version of the others.
func merge(layers []layer) *yamlfile.Node {
	out := *layers[0].node
	out.Map = nil
	for _, l := range layers {
		for _, e := range l.node.Map {
			setting := e.Key.Text != "name" && e.Key.Text != "match"
			if setting && !e.Value.Empty() && out.Get(e.Key.Text) == nil {
				out.Map = append(out.Map, e)
			}
		}
	}

	slices.SortFunc(out.Map, func(a, b yamlfile.Entry) int { return strings.Compare(a.Key.Text, b.Key.Text) })
	return &out
}

// bundle compresses a body. The version is prefix followed by a short hash of the uncompressed body.
func bundle(prefix string, body []byte, err error) Bundle {
	if err != nil || len(body) == 0 {
		return Bundle{Err: err}
	}

	var compressed bytes.Buffer
	w := zlib.NewWriter(&compressed)
	_, _ = w.Write(body) // Close returns its error
	err = w.Close()

	sum := sha256.Sum256(body)
	return Bundle{fmt.Sprintf("%s%x", prefix, sum[:4]), compressed.Bytes(), err}
}
