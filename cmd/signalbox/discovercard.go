package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"signalbox/cmd/signalbox/discover"
	"signalbox/core/output"
	"signalbox/engine/column/text"
	"signalbox/internal/wording"
)

const cardHelp = `  Enter    accept this stream
  all      accept this and all remaining streams
  NUMBER   try that alternative and see its rows
  FLAGS    try a correction: --key %[1]s=COLUMN,COLUMN   --pivot %[1]s=COLUMN
           --devices 'shop/{device}/+'   --set %[1]s.COLUMN.divide=10
  undo     revert the last correction
  explain  show all findings
`

// confirmation leads the user through the cards of a plan. A card shows one stream: its sample rows, what discover has
// decided about it, and numbered alternatives.
type confirmation struct {
	talk     *dialog
	plans    []*discover.Plan  // the undo stack: each correction appends a plan, and the last is current
	accepted map[string]string // the text of each accepted card, by stream
	asking   bool              // false without a terminal, and after "all" or Ctrl-D
	explain  bool              // show all findings
}

// confirmPlan shows a card for each stream and, on a terminal, takes corrections. It returns the accepted plan.
// save, if not nil, gets each version of the plan before it is shown.
func (d *dialog) confirmPlan(plan *discover.Plan, explain bool, save func(*discover.Plan) error) (*discover.Plan, error) {
	c := confirmation{talk: d, plans: []*discover.Plan{plan}, accepted: map[string]string{}, asking: d.in != nil,
		explain: explain}
	if names := plan.Products(); names != nil {
		fmt.Fprintf(d.out, "Recognized products: %s. Built-in profiles supply their device IDs, units and scales.\n",
			strings.Join(names, ", "))
	}
	fmt.Fprint(d.out, plan.Remainder())

	for done := false; !done; {
		var err error
		if save != nil {
			if err = save(c.current()); err != nil {
				return nil, err
			}
		}
		if done, err = c.showCards(); err != nil {
			return nil, err
		}
	}

	if c.current() != plan {
		fmt.Fprintf(d.out, "\nTo repeat these corrections in a later run, pass: %s\n", strings.Join(c.current().Flags(), " "))
	}
	return c.current(), nil
}

func (c *confirmation) current() *discover.Plan { return c.plans[len(c.plans)-1] }

// showCards shows the cards that were not accepted in their present form. If a correction or an undo changes the plan,
// it stops and returns false, and the caller starts over.
func (c *confirmation) showCards() (done bool, err error) {
	plan := c.current()
	cards, err := plan.Cards()
	if err != nil {
		return false, err
	}

	for _, card := range cards {
		var b strings.Builder
		if err := printCard(&b, card, c.explain); err != nil {
			return false, err
		}
		if c.accepted[card.Stream] == b.String() {
			continue
		}

		fmt.Fprint(c.talk.out, b.String())
		c.ask(card)
		if c.current() != plan {
			if now := c.current().Remainder(); now != plan.Remainder() {
				fmt.Fprint(c.talk.out, now)
			}
			return false, nil
		}

		c.accepted[card.Stream] = b.String()
	}
	return true, nil
}

// ask prompts until the card is accepted or the plan has changed.
func (c *confirmation) ask(card discover.Card) {
	name := text.Visible(card.Stream)
	for c.asking {
		line := c.talk.ask("\nAccept stream "+name+"? Press Enter to accept, or type an option's number, a flag "+
			"or help:", "")
		switch word := strings.ToLower(line); {
		case word == "all", c.talk.ended:
			c.asking = false
		case slices.Contains([]string{"", "y", "yes", "ok"}, word):
			return
		case word == "explain":
			printFindings(c.talk.out, card.Findings)
		case word == "undo" && len(c.plans) > 1:
			c.plans = c.plans[:len(c.plans)-1]
			return
		default:
			overrides := typedOverrides(card, line)
			if overrides == nil {
				fmt.Fprintf(c.talk.err, cardHelp, name)
				continue
			}
			next, err := c.current().With(overrides...)
			if err == nil {
				c.plans = append(c.plans, next)
				return
			}
			fmt.Fprintln(c.talk.err, err)
		}
	}
}

// typedOverrides reads the number of an alternative, or flags. It returns nil for anything else.
func typedOverrides(card discover.Card, line string) []discover.Override {
	var all []discover.Alternative
	for _, d := range card.Decisions {
		all = append(all, d.Alternatives...)
	}

	if n, err := strconv.Atoi(line); err == nil && n >= 1 && n <= len(all) {
		return all[n-1].Overrides
	}
	if strings.HasPrefix(line, "--") || strings.Contains(line, "=") {
		return discover.ParseOverrides(line)
	}
	return nil
}

func printCard(w io.Writer, card discover.Card, explain bool) error {
	fmt.Fprintf(w, "\nLatest values of stream %s", text.Visible(card.Stream))
	if card.HiddenColumns > 0 {
		fmt.Fprintf(w, ", %s not shown", wording.Count(card.HiddenColumns, "column"))
	}
	if card.TotalRows > card.Rows.Len {
		fmt.Fprintf(w, ", the first %d of %d rows", card.Rows.Len, card.TotalRows)
	}
	fmt.Fprintln(w)

	table, err := output.New("table", w, card.Rows.Schema)
	if err != nil {
		return err
	}
	if err := errors.Join(table.Write(card.Rows, nil), table.Close()); err != nil {
		return err
	}

	fmt.Fprintln(w)
	const row = "  %-8s %s\n"
	number := 0
	for _, d := range card.Decisions {
		fmt.Fprintf(w, row, d.Subject, d.Value)
		for _, reason := range d.Reasons {
			fmt.Fprintf(w, row, "", reason)
		}
		for _, a := range d.Alternatives {
			number++
			fmt.Fprintf(w, row, "", fmt.Sprintf("%d) %s", number, a))
			fmt.Fprintf(w, row, "", "   "+a.When)
		}
	}

	shown := card.Findings
	if !explain {
		shown = shown[:min(len(shown), discover.MaxCardFindings)]
	}
	printFindings(w, shown)
	if more := len(card.Findings) - len(shown); more > 0 {
		fmt.Fprintf(w, "  and %d more: run with --explain to see all warnings\n", more)
	}
	return nil
}

func printFindings(w io.Writer, list []discover.Finding) {
	for _, f := range list {
		fmt.Fprintf(w, "  ! [%s] %s\n", f.Check, f.Message)
	}
}
