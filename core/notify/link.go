package notify

import (
	"net/url"
	"slices"

	"signalbox/engine/alert"
	"signalbox/internal/lists"
)

// pageURL returns the URL of the device's page for a single alert with an identifying label, and otherwise the URL of
// the list of alerts.
func (w *writer) pageURL(list []*change) string {
	if len(list) == 1 {
		if device, found := w.device(list[0]); found {
			return w.link + "/#/key/" + url.PathEscape(device.Name) + "/" + url.PathEscape(device.Value)
		}
	}
	return w.link + "/#/alerts"
}

// device returns the label that names the device of an alert: the key of what its rule reads, or else the first column
// of the rule's by.
func (w *writer) device(n *change) (label alert.Label, found bool) {
	r := w.rule(n)
	var names []string
	if w.key != nil {
		for _, table := range r.Tables() {
			names = append(names, w.key(table)...)
		}
	}
	names = append(names, lists.Map(r.By, alert.LabelName)...)

	labels := w.keys(n)
	for _, name := range names {
		if i := slices.IndexFunc(labels, func(l alert.Label) bool { return l.Name == name }); i >= 0 {
			return labels[i], true
		}
	}
	return alert.Label{}, false
}
