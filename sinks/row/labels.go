package row

import (
	"signalbox/engine/alert"
	"signalbox/engine/column/text"
)

// Labels encodes labels as a JSON object. It keeps their order, which is sorted.
func Labels(labels []alert.Label) string {
	dst := []byte{'{'}
	for i, l := range labels {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(text.AppendString(dst, l.Name), ':')
		dst = text.AppendString(dst, l.Value)
	}
	return string(append(dst, '}'))
}
