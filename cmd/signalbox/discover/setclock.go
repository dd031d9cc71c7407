package discover

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
)

// One value of a message may be older than the others: a meter for power repeats what the one for gas told it an hour ago, also when that
// is dead. A person says where the time of such a value stands.

// saidClock is that time.
type saidClock struct {
	column string        // "" = nobody has said one
	oldest time.Duration // of the values when they came
}

// setClock gives a stream a column with the time of one value.
func (a *analysis) setClock(tables, having []*table, s Setting) error {
	value := having[0].called(s.column)
	if value.key || (&stream{tables: tables}).sendsChanges() {
		return errors.New("a key and a metric of Sparkplug B have no time of their own")
	}
	clock := saidClock{column: value.Name + "_measured"}
	for _, name := range []string{clock.column, value.Name + ownTime} {
		if slices.ContainsFunc(tables, func(t *table) bool { return t.hasColumn(name) }) {
			return fmt.Errorf("there is a column %s already. Give that another name first: %s", name, Setting{s.stream, name, "name", value.Name + "_sent"})
		}
	}
	list, err := a.origins(tables, s.value, value.When)
	if err != nil {
		return err
	}
	for _, p := range list {
		if row := p.time.From; !p.onlyTime() && (strings.Contains(row, p.from) || strings.Contains(row, ".*")) && !a.settings.says(s.stream, timeColumn, "from") {
			return fmt.Errorf("the whole message has its time from %s, so this value could never be older. Say that one, too: %s, or its path", row, Setting{s.stream, timeColumn, "from", "received"})
		}
		c := col{Column: decode.Column{Name: clock.column, From: p.from, When: value.When, Type: "TIMESTAMP"}, v: p.v, apart: true}
		if p.of != nil {
			c.When = p.of.When
		}
		if _, err := a.sent(p.table, c.Column); err != nil {
			return err
		}
		p.columns = append(p.columns, c)
		oldest, err := a.oldestIn(p.table, c.Name)
		if err != nil {
			return err
		}
		clock.oldest = max(clock.oldest, oldest)
	}
	for _, t := range having {
		t.called(s.column).clock = clock
	}
	return nil
}

// oldestIn is how long before their receipt the times in a column are, at most.
func (a *analysis) oldestIn(t *table, column string) (oldest time.Duration, err error) {
	tried, err := a.decode(t.mapping(), t.messages())
	if err != nil {
		return 0, err
	}
	for i, b := range tried.batches {
		for row := range b.Len {
			if d := b.Cols[b.Schema.Ordinal(column)].Datum(row); !d.Null {
				oldest = max(oldest, tried.at[i].Sub(time.Unix(0, d.I)))
			}
		}
	}
	return oldest, nil
}

func (c saidClock) missedAfter() time.Duration {
	if c.column == "" {
		return 0
	}
	return afterAge(c.oldest)
}

// afterAge is at least two hours: the age that was heard may be a small part of the pace.
func afterAge(oldest time.Duration) time.Duration { return max(2*time.Hour, afterPauses(oldest)) }
