package discover

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/edge/decode/frames"
)

// Each binary frame format is decoded, and a message that only resembles a product matches no profile.
func TestProducts(t *testing.T) {
	seen := map[string]bool{}
	page, err := os.ReadFile("testdata/products.txt")
	if err != nil {
		t.Fatal(err)
	}
	_, cases, _ := strings.Cut(string(page), "\n\n")
	for line := range strings.Lines(cases) {
		var c struct{ product, message, column, want string }
		parts := strings.SplitN(strings.TrimSpace(line), " | ", 3)
		c.product, c.message = strings.TrimPrefix(parts[0], "-"), parts[2]
		c.column, c.want, _ = strings.Cut(parts[1], " ")
		seen[c.product] = true
		f, err := Find(rounds(c.message), Options{Now: start})
		if err != nil {
			t.Fatal(err)
		}
		var shown strings.Builder
		if err := show(f, &shown); err != nil || !strings.HasPrefix(shown.String(), "Recognised: ") && c.product != "" {
			t.Errorf("%s: %v, shown is\n%s", c.message, err, &shown)
		}
		b, err := f.Engine.Query(fmt.Sprintf("SELECT max(%s) FROM `%s%s`", c.column, f.Streams[0].Name, model.NowTable))
		if err != nil {
			t.Errorf("%s: %v", c.message, err)
		} else if have := flat(cells(b))[0]; strings.TrimSuffix(have, ".0") != c.want || f.Drafts[0].Product != c.product || len(f.Losses) > 0 {
			t.Errorf("%s: %s of %q is %s, want %s of %q; lost %v", c.message, c.column, f.Drafts[0].Product, have, c.want, c.product, f.Losses)
		}
	}

	for _, f := range frames.Formats {
		if !seen[f.Product] {
			t.Errorf("%s has no case", f.Product)
		}
	}
}

// Each profile recognizes its own examples, and they give the expected rows.
func TestProfiles(t *testing.T) {
	for _, p := range catalog.Profiles() {
		hasReadings := p.Match != "" || slices.ContainsFunc(p.Topics, func(d catalog.TopicProfile) bool { return d.Skip == "" })
		if hasReadings && len(p.Examples) == 0 {
			t.Errorf("%s has no example", p.Name)
		}
		for _, example := range p.Examples {
			f := found(t, rounds(example.Message), Options{})
			first := f.Drafts[0]
			recognized := first.Product == p.Name || first.Profile != nil && strings.HasPrefix(first.Profile.Name, p.Name)
			if !recognized || len(f.Losses) > 0 || len(example.Row) == 0 {
				t.Errorf("%s: %s: recognized %v, lost %v, expected row %v", p.Name, example.Message, recognized, f.Losses, example.Row)
			}
			for name, want := range example.Row {
				b, err := f.Engine.Query(fmt.Sprintf("SELECT max(`%s`) FROM `%s%s`", name, f.Streams[0].Name, model.NowTable))
				if err != nil {
					t.Errorf("%s: %v", p.Name, err)
				} else if got := strings.TrimSuffix(flat(cells(b))[0], ".0"); got != want {
					t.Errorf("%s: %s is %s, want %s", p.Name, name, got, want)
				}
			}
		}
	}
}

func TestDataOverrulesAProfile(t *testing.T) {
	for last, want := range map[string]int{"status": 2, "latest": 2, "E1:22:33:44:55:66": 1} {
		f := found(t, rounds("ruuvi/C4:11:22:33:44:01/"+last+` {"temp":4.#}`, "ruuvi/C4:11:22:33:44:02/"+last+` {"temp":4.#}`), Options{})
		if rows := newest(t, f); len(rows) != want {
			t.Errorf("%s: want %d rows, got %q", last, want, rows)
		}
	}
}
