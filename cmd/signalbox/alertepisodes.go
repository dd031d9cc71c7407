package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/client/admin"
	"signalbox/engine/column/text"
	"signalbox/internal/errcode"
)

// maxListedEpisodes bounds the output of alerts --from.
const maxListedEpisodes = 1000

// episodeList is the output of alerts --from, the latest episode first.
type episodeList struct {
	Episodes  []map[string]any `json:"episodes"` // rows of alerts_episodes
	Truncated bool             `json:"truncated"`
}

// listEpisodes returns the episodes that overlap a time range.
func listEpisodes(ctx context.Context, core *admin.Client, from, to string) (*episodeList, error) {
	start, fromErr := catalog.When(from, time.Now())
	end, toErr := catalog.When(cmp.Or(to, "9999-01-01"), time.Now())
	if err := errors.Join(fromErr, toErr); err != nil {
		return nil, err
	}
	if !end.After(start) {
		return nil, errcode.Errorf(errcode.Invalid, "the range is empty: --from %q is not before --to %q", from, to)
	}

	const query = "SELECT * FROM `alerts$episodes` WHERE (ended IS NULL OR ended >= TIMESTAMP '%s') " +
		"AND started < TIMESTAMP '%s' ORDER BY started DESC LIMIT %d"
	first := text.Timestamp(start.UnixMicro())
	last := text.Timestamp(end.UnixMicro())
	// One extra row shows whether the list is truncated.
	answer, err := core.Query(ctx, fmt.Sprintf(query, first, last, maxListedEpisodes+1))
	if err != nil {
		return nil, err
	}

	list := &episodeList{Episodes: []map[string]any{}, Truncated: len(answer.Rows) > maxListedEpisodes}
	for _, row := range answer.Rows[:min(len(answer.Rows), maxListedEpisodes)] {
		episode := map[string]any{}
		for i, cell := range row {
			var value any
			if err := json.Unmarshal(cell, &value); err != nil {
				return nil, err
			}
			episode[answer.Columns[i].Name] = value
		}
		list.Episodes = append(list.Episodes, episode)
	}
	return list, nil
}

func printEpisodes(w io.Writer, list *episodeList) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	if len(list.Episodes) == 0 {
		fmt.Fprintln(t, "no alerts in that range")
	} else {
		fmt.Fprintln(t, "STATE\tRULE\tSTARTED\tDURATION\tMIN\tMAX\tLABELS\tNOTE")
	}

	for _, e := range list.Episodes {
		cell := func(name string) string { return fmt.Sprint(cmp.Or(e[name], "")) }
		var notes []string
		if e["historical"] == true {
			notes = append(notes, "found late")
		}
		if e["acknowledged_by"] != nil {
			notes = append(notes, ackNote(cell("acknowledged_by"), cell("acknowledged_reason")))
		}
		if e["reason"] != nil {
			notes = append(notes, cell("reason"))
		}
		notes = append(notes, strings.Join(strings.Fields(cell("summary")), " "))

		seconds, _ := e["duration_seconds"].(float64)
		labels, _ := e["labels"].(map[string]any)
		text.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", cell("state"), cell("rule"), cell("started"),
			(time.Duration(seconds) * time.Second).String(), cell("min_value"), cell("max_value"),
			labelList(labels), strings.Join(notes, "; "))
	}

	if list.Truncated {
		fmt.Fprintf(t, "These are the latest %d. For all of them: signalbox export alerts_episodes\n", maxListedEpisodes)
	}
	return t.Flush()
}
