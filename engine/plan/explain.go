package plan

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/internal/lists"
)

// Explain shows a query as an indented plan, consumers first: what each
// operator does, the state it keeps and until when, its id (see Meaning), and for a
// continuous query its mode, event time, watermark and every default in force.
func Explain(q *Query, o Options) string {
	var b strings.Builder
	if q.Streaming {
		explainOptions(&b, q, o)
	} else {
		b.WriteString("bounded query: reads what there is, keeps no state\nplan\n")
	}

	ids := map[Node]string{}
	for _, m := range MeaningOf(q.Root).States() {
		ids[m.Node] = m.ID
	}
	explainNode(&b, q.Root, 0, o, ids)
	return b.String()
}

// explainOptions writes the header of a continuous query: its settings, followed by notes.
func explainOptions(b *strings.Builder, q *Query, o Options) {
	why := "set"
	if o.Mode == "" {
		why = "default: append when event time closes every group, else update"
	}
	fmt.Fprintf(b, "continuous query\n  mode              %s (%s)\n", q.Mode, why)
	fmt.Fprintf(b, "  columns           %s\n", columnNames(q.Root))
	fmt.Fprintf(b, "  event time        %s\n", eventTimeText(q.Root))
	fmt.Fprintf(b, "  watermark         %s\n", watermarkText(q.Root, o))
	fmt.Fprintf(b, "  state_ttl         %s\n", orDefault(o.StateTTL,
		"none (default: a key is kept for ever; set it for a last value per key)"))
	fmt.Fprintf(b, "  allowed_lateness  %s\n", latenessText(o.AllowedLateness))

	noted := map[string]bool{}
	Accumulated(q.Root, func(s *Scan, by Node) {
		if s.Changelog == UpsertUntilFinal && !noted[s.Table] {
			noted[s.Table] = true
			fmt.Fprintf(b, "  note              %s\n", revisedText(s, by, q.Mode == Append && o.AllowedLateness == 0))
		}
	})

	for n := range All(q.Root) {
		if f, ok := n.(*Filter); ok && IsStreaming(f) && !f.Fades && !Changing(f.Input) && expr.AsksTime(f.Cond) {
			b.WriteString("  note              now() in WHERE is judged once, when a reading comes\n")
			break
		}
	}

	for _, n := range q.Notes {
		fmt.Fprintf(b, "  note              %s\n", n)
	}
	if why := KeptForEver(q.Root, o.StateTTL); why != "" {
		fmt.Fprintf(b, "  note              %s\n", why)
	}

	b.WriteString("plan\n")
}

// revisedText explains how the operator by counts rows that late readings revise. once is set if the query emits each
// result only once.
func revisedText(s *Scan, by Node, once bool) string {
	table := s.Table
	switch {
	case CountsFirst(s, by):
		return fmt.Sprintf(
			"each row of %s counts once, as it is first emitted; late readings revise it within its allowed_lateness, and "+
				"the revisions are listed in <table>$late. "+
				"To count late readings here as well read the stream itself; "+
				"to have no revisions set allowed_lateness '0 seconds' on %s", table, table)
	case once && !s.Anew:
		return fmt.Sprintf(
			"a window counts the rows of %s as they are when it ends; "+
				"what late readings revise after that is listed in <table>$late. To have it here as well set allowed_lateness", table)
	}
	return fmt.Sprintf("each row of %s counts once, with its newest values: late readings that revise it correct this result, too", table)
}

// KeptForEver returns a warning if a query groups or partitions by time but never closes the periods, so that its state
// grows without limit. Otherwise it returns "". ttl is the state_ttl in µs.
func KeptForEver(root Node, ttl int64) string {
	if ttl > 0 {
		return ""
	}

	for _, n := range Aggregates(root) {
		if n.EventKey >= 0 || n.ClosesWhenCrowded {
			continue
		}
		if n.Window >= 0 {
			return "its windows are kept for ever, because the query has no WATERMARK; " +
				"write FROM STREAM name WATERMARK time DELAY OF INTERVAL 10 SECONDS"
		}

		// Look for a key that is computed from the event time alone and keeps taking new values.
		for _, k := range n.Keys {
			made := overScanTime(n.Input, k)
			if made == nil || expr.Repeats(made) {
				continue
			}

			text := "its groups are kept for ever, because "
			if _, ends := expr.Earliest(made); ends && !Has[*Watermark](n) {
				return text + "the query has no WATERMARK; write FROM STREAM name WATERMARK time DELAY OF INTERVAL 10 SECONDS"
			}
			return text + "nothing says when a group of this time is over; write GROUP BY date_trunc('DAY', time), or " +
				"window(time, '1 hour'), with WATERMARK"
		}
	}

	if Any(root, keepsPartitions) {
		return "its partitions are kept for ever, because the query has no WATERMARK; " +
			"write FROM STREAM name WATERMARK time DELAY OF INTERVAL 10 SECONDS, or set state_ttl"
	}
	return ""
}

// keepsPartitions reports whether n is an OVER that is partitioned by a period, and has no WATERMARK to end it.
func keepsPartitions(n Node) bool {
	over, ok := n.(*Analytic)
	if !ok || over.ClosesWhenCrowded {
		return false
	}
	if !IsStreaming(over) || Has[*Watermark](over) || Changing(over.Input) || over.LooksAhead() {
		return false
	}

	return slices.ContainsFunc(over.Partition, func(key expr.Expr) bool {
		made := overScanTime(over.Input, key)
		if made == nil {
			return IsWindow(key.Type())
		}
		_, ends := expr.Earliest(made)
		return ends
	})
}

// overScanTime rewrites an expression over the output of n as one over the event time of a scan. It returns nil if the
// expression depends on anything else. Of a union, the first branch that gives a result counts.
func overScanTime(n Node, e expr.Expr) expr.Expr {
	switch from, made, _ := OriginOrJoin(n, e); from := from.(type) {
	case *Scan:
		if from.Out.Time >= 0 && slices.Equal(expr.Columns(nil, made), []int{from.Out.Time}) {
			return made
		}
	case *Join:
		width := len(from.Left.Schema().Fields)
		switch cols := expr.Columns(nil, made); {
		case len(cols) == 0:
		case slices.Max(cols) < width:
			return overScanTime(from.Left, made)
		case slices.Min(cols) >= width && slices.Max(cols) < width+len(from.Right.Schema().Fields):
			return overScanTime(from.Right, expr.Moved(made, -width))
		}
	case *Union:
		for _, branch := range from.Branches {
			if below := overScanTime(branch, made); below != nil {
				return below
			}
		}
	}
	return nil
}

func latenessText(us int64) string {
	if us == 0 {
		return "0 (windows close for good at first emission)"
	}
	return DurationText(us) + " (late readings revise a closed window for so long; 0 in replay unless it is set)"
}

// orDefault formats a duration in µs, or returns text if the duration is 0.
func orDefault(us int64, text string) string {
	if us == 0 {
		return text
	}
	return DurationText(us)
}

func columnNames(n Node) string {
	return strings.Join(lists.Map(n.Schema().Fields, func(f column.Field) string {
		return f.Name + " " + strings.ToUpper(f.Type.String())
	}), ", ")
}

func eventTimeText(n Node) string {
	var out []string
	for n := range All(n) {
		switch n := n.(type) {
		case *Watermark:
			out = append(out, n.Out.Fields[n.Time].Name)
		case *Scan:
			if n.Stream && n.Out.Time >= 0 && len(out) == 0 {
				out = append(out, n.Out.Fields[n.Out.Time].Name+" of "+n.Table)
			}
		}
	}
	if len(out) == 0 {
		return "none"
	}
	return strings.Join(out, ", ")
}

func watermarkText(n Node, o Options) string {
	var out []string
	for n := range All(n) {
		if w, ok := n.(*Watermark); ok {
			out = append(out, "event time - "+DurationText(w.Delay))
		}
	}

	switch {
	case len(out) == 0:
		return "none written: nothing closes by time"
	case len(out) == 1:
		return out[0]
	case o.WatermarkMax:
		return "the latest of " + strings.Join(out, ", ") + " (watermark_policy 'max')"
	}
	return "the earliest of " + strings.Join(out, ", ") + " (default; watermark_policy 'max' takes the latest)"
}

// explainNode writes n and, indented below it, its inputs. ids holds the Meaning.ID of each stateful node.
func explainNode(b *strings.Builder, n Node, depth int, o Options, ids map[Node]string) {
	pad := strings.Repeat("  ", depth+1)
	b.WriteString(pad + n.describe(inputNames(n)).String())
	if s := stateText(n, o); s != "" {
		b.WriteString("\n" + pad + "    id " + ids[n] + "; state: " + s)
	}

	if j, ok := n.(*Join); ok {
		if index := IndexOf(j); index != nil {
			conds := strings.Join(texts(inputNames(j), index.Conds...), " AND ")
			b.WriteString("\n" + pad + "    " + index.Kind + " index: " + conds)
		}
	}

	b.WriteString("\n")
	for _, in := range ExecutedInputs(n) {
		explainNode(b, in, depth+1, o, ids)
	}
}

// inputNames returns the names of the columns of n's inputs. An unnamed column is represented by the text of its
// expression.
func inputNames(n Node) []string {
	var out []string
	for _, in := range Inputs(n) {
		var computed []string
		for i, f := range in.Schema().Fields {
			if f.Name == "" {
				if computed == nil {
					names := inputNames(in)
					computed = outputTexts(in, names, in.describe(names).computed)
				}
				f.Name = computed[i]
			}
			out = append(out, f.Name)
		}
	}
	return out
}

// stateText describes the state that an operator keeps. It returns "" if there is nothing to describe.
func stateText(n Node, o Options) string {
	if !IsStreaming(n) {
		return ""
	}
	switch n := n.(type) {
	case *Aggregate:
		switch s := aggregateState(n, o); {
		case n.Revised:
			return s + "; and the rows that it counts, while they can be revised"
		case n.AddsUp():
			return s + "; and what each row of the table adds"
		default:
			return s
		}
	case *Dedup:
		switch {
		case n.Within:
			return "one entry per key until its first event time + " + DurationText(n.Delay) + " <= watermark"
		case n.Lenient:
			return "one entry per key until its event time + at most 1 day or allowed_lateness <= watermark"
		case n.EventKey >= 0:
			return "one entry per key until its event time <= watermark"
		}
		return "one entry per key, for ever: add the event time to the keys, or write WITHIN WATERMARK"
	case *Join:
		if !IsStreaming(n.Left) || !IsStreaming(n.Right) {
			return ""
		}
		if n.Bound == nil {
			return "every row of both streams, for ever: bound the distance of their times in ON"
		}
		if n.Lenient {
			return "the rows of both streams until at most 1 day or allowed_lateness after the watermark passes " +
				"what can still match"
		}
		return "the rows of both streams until the watermark passes what can still match"
	case *Limit:
		return "the number of rows emitted"
	case *Analytic:
		return overState(n, o)
	}
	return ""
}

const untilCrowded = " until its period is over and the state is half full"

func aggregateState(n *Aggregate, o Options) string {
	if len(n.Keys) == 0 {
		return "one row"
	}

	s := fmt.Sprintf("one row of about %d bytes per (%s)", rowBytes(n), ExprTexts(n.Keys))
	switch {
	case n.EventKey >= 0 && o.AllowedLateness > 0:
		return s + " until its end + " + DurationText(o.AllowedLateness) + " <= watermark"
	case n.EventKey >= 0:
		return s + " until its end <= watermark"
	case n.ClosesWhenCrowded:
		return s + untilCrowded
	case o.StateTTL > 0:
		return s + " until its last event time + " + DurationText(o.StateTTL) + " <= watermark"
	}
	return s + ", for ever: set state_ttl to forget keys"
}

// rowBytes estimates the state of one group: its keys and its accumulators.
func rowBytes(n *Aggregate) int {
	const groups, slot, word = 1024, 8, 8
	size := slot
	for _, k := range n.Keys {
		size += word
		if k.Type().Kind.Storage() == column.StoreAny {
			size += word
		}
	}

	// Average over many groups, so that the fixed size of an accumulator does not distort the estimate.
	for _, c := range n.Calls {
		acc := c.Func.New()
		acc.Grow(groups)
		size += (acc.Bytes() + groups - 1) / groups
	}
	return size
}
