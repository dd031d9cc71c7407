package yamlfile

import (
	"math/rand/v2"
	"strconv"
	"testing"
)

func TestWriteKeepsTheTextOfScalars(t *testing.T) {
	scalars := []string{"007", "1.50", "0x1F", "1e3", "1000000.5", "True", "-0", "+1", "1_000", ".inf", "0-13", "2026-01-01"}
	pieces := []string{"a", "1", " ", "\t", "\n", "\r", "#", ":", ",", "-", "?", "@", "$", "{", "]", "'", `"`, `\`, "|", "°", ".", "~", "null", "<<", "---", "...", "inf"}
	random := rand.New(rand.NewPCG(1, 1))
	for range 3000 {
		text := ""
		for range random.IntN(5) {
			text += pieces[random.IntN(len(pieces))]
		}
		scalars = append(scalars, strconv.Quote(text))
	}
	texts := func(file string) (out [3]string, written string, err error) {
		nodes, err := Parse("f", []byte(file))
		if err != nil {
			return out, "", err
		}
		var v struct {
			M map[string]string `yaml:"m"`
			L []string          `yaml:"l"`
		}
		if errs := nodes[0].Decode(&v); errs != nil {
			return out, "", errs[0]
		}
		for key, value := range v.M {
			out[0], out[1] = key, value
		}
		copy(out[2:], v.L)
		written, err = nodes[0].Write()
		return out, written, err
	}
	for _, s := range scalars {
		want, written, err := texts("m:\n  " + s + ": " + s + "\nl: [" + s + "]")
		if got, _, again := texts(written); got != want || err != nil || again != nil {
			t.Errorf("%s is written as %q: %v, %v", s, written, err, again)
		}
	}
}
