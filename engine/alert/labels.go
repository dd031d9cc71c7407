package alert

import (
	"encoding/binary"
	"encoding/hex"

	"github.com/zeebo/xxh3"

	"signalbox/internal/alerttemplate"
)

// id returns the ID of an alert: the hex of hash(group, rule, by values sorted by label).
func (c *compiled) id(packed string) string {
	if c.heir.is(packed) {
		return c.heir.id
	}
	var b []byte
	for _, s := range [...]string{c.Group, c.Name} {
		b = binary.AppendUvarint(b, uint64(len(s)))
		b = append(b, s...)
	}

	values := c.byLabels(packed)
	for _, l := range values {
		b = binary.AppendUvarint(b, uint64(len(l.Name)))
		b = append(b, l.Name...)
		b = binary.AppendUvarint(b, uint64(len(l.Value)))
		b = append(b, l.Value...)
	}

	sum := xxh3.Hash128(b).Bytes()
	return hex.EncodeToString(sum[:])
}

// byLabels returns the by columns of a packed key as labels, sorted by name. NULL becomes an empty value.
func (c *compiled) byLabels(rest string) []Label {
	out := make([]Label, 0, len(c.by)+len(c.labels))
	for _, name := range c.by {
		n, w := binary.Uvarint([]byte(rest[:min(len(rest), binary.MaxVarintLen64)]))
		rest = rest[w:]
		if n == 0 { // NULL
			out = append(out, Label{name, ""})
			continue
		}
		out = append(out, Label{name, rest[:n-1]})
		rest = rest[n-1:]
	}

	sortLabels(out)
	return out
}

// expand runs the rule's templates, and returns the labels and annotations of an alert. If ellipses is set, a truncated
// annotation ends with an ellipsis.
func (c *compiled) expand(packed string, tx *texts, limits alerttemplate.Limits,
	ellipses bool) (labels, annotations []Label) {
	labels = c.byLabels(packed)
	seen := map[string]string{}
	for _, l := range labels {
		seen[l.Name] = l.Value
	}
	for i, name := range c.extra {
		if i < len(tx.extra) {
			seen[name] = tx.extra[i]
		}
	}
	if c.heir.is(packed) {
		labels = nil
		for _, l := range c.heir.shown {
			seen[l.Name] = l.Value
		}
	}
	d := newData(seen, tx.value, c.url)

	var own []Label
	for i, l := range c.Labels {
		text, _ := expandTemplate(c.labels[i], l.Value, d, limits)
		own = append(own, Label{l.Name, text})
	}
	labels = overlay(labels, own)

	for i, l := range c.Annotations {
		text, whole := expandTemplate(c.annotations[i], l.Value, d, limits)
		if !whole && ellipses {
			text = withEllipsis(text)
		}
		annotations = append(annotations, Label{l.Name, text})
	}
	return labels, annotations
}

// pack appends one by value to a packed key: its length + 1 as a uvarint, and then its text. NULL is a single 0 byte,
// which callers append themselves.
func pack(dst []byte, text string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(text))+1)
	return append(dst, text...)
}
