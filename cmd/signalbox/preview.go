package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"signalbox/core/catalog"
	"signalbox/internal/wording"
)

// printPreview prints how a change would have altered past alerts and rows.
func printPreview(w io.Writer, p *catalog.Preview) {
	fmt.Fprintf(w, "From %s to %s, with %d readings:\n", p.From, p.To, p.Readings)
	for _, a := range p.Alerts {
		fmt.Fprintf(w, "  alert %s would have fired %s; it fired %s\n", a.Alert, times(a.Is), times(a.Was))
		printFirings(w, "also", a.Is-a.Was, a.More)
		printFirings(w, "not", a.Was-a.Is, a.Fewer)
	}

	for _, t := range p.Tables {
		fmt.Fprintf(w, "  table %s: %s would be different\n", t.Table, wording.Count(t.Rows, "row"))
		for _, r := range t.First {
			switch {
			case r.Was == "":
				fmt.Fprintf(w, "    new   %s\n", r.Is)
			case r.Is == "":
				fmt.Fprintf(w, "    gone  %s\n", r.Was)
			default:
				fmt.Fprintf(w, "    %s\n", changedValues(t.Key, r))
			}
		}
		if more := t.Rows - len(t.First); more > 0 {
			fmt.Fprintf(w, "    and %d more\n", more)
		}
	}

	if len(p.Tables) == 0 && len(p.Alerts) == 0 {
		fmt.Fprintln(w, "  no table and no alert would have been different")
	}
}

// printFirings prints examples of firings that a change adds or removes, each marked with how. all is the net number of
// such firings.
func printFirings(w io.Writer, how string, all int, list []catalog.Firing) {
	for _, f := range list {
		end := "it would still fire"
		if f.Ends != "" {
			end = "until " + f.Ends
		}
		fmt.Fprintf(w, "    %-4s  %s\n", how, strings.TrimPrefix(fmt.Sprintf("%s, from %s, %s", f.Who, f.At, end), ", "))
	}
	if more := all - len(list); more > 0 && len(list) > 0 {
		fmt.Fprintf(w, "    and %d more\n", more)
	}
}

// changedValues describes a changed row by its key and by the columns that differ, as in "freezer F07: celsius -18 →
// -20".
func changedValues(key []string, r catalog.RowDiff) string {
	var was, is map[string]json.RawMessage
	if json.Unmarshal([]byte(r.Was), &was) != nil || json.Unmarshal([]byte(r.Is), &is) != nil {
		return r.Was + " → " + r.Is // a truncated row is not valid JSON
	}

	var who, what []string
	for _, k := range key {
		who = append(who, k+" "+strings.Trim(string(is[k]), `"`))
	}

	names := slices.Sorted(maps.Keys(was))
	for name := range is {
		if _, both := was[name]; !both {
			names = append(names, name)
		}
	}
	for _, name := range names {
		if a, b := cmp.Or(string(was[name]), "NULL"), cmp.Or(string(is[name]), "NULL"); a != b && !slices.Contains(key, name) {
			what = append(what, name+" "+a+" → "+b)
		}
	}

	return strings.Join(who, ", ") + ": " + strings.Join(what, ", ")
}

func times(n int) string {
	switch n {
	case 0:
		return "never"
	case 1:
		return "once"
	}
	return fmt.Sprintf("%d times", n)
}
