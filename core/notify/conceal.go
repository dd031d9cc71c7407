package notify

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/core/document"
	"signalbox/engine/ddl"
	"signalbox/internal/conceal"
	"signalbox/internal/yamlfile"
)

// Conceal returns a document as everyone but an admin sees it. Only receivers have secrets: their header values and most
// of their URL are replaced by conceal.Placeholder. A value that is nothing but a reference to a secret stays.
func Conceal(d ddl.Document) ddl.Document {
	if d.Kind != ddl.KindReceiver {
		return d
	}

	parts, err := yamlfile.Parse(d.Name, []byte(d.Text))
	if err == nil && len(parts) > 0 {
		concealIn(parts[0])
		d.Text, err = parts[0].Write()
	}
	if err != nil { // it was checked when it was applied
		d.Text = conceal.Placeholder
	}
	return d
}

// concealIn replaces the secrets in the parsed declaration of a receiver.
func concealIn(receiver *yamlfile.Node) {
	replace := func(n *yamlfile.Node, shown string) {
		if !isReference(n.Text) {
			n.Text = shown
			n.Value = shown
		}
	}

	if address := receiver.Get("url"); address != nil {
		replace(address.Value, concealURL(address.Value.Text))
	}
	if headers := receiver.Get("headers"); headers != nil {
		for _, header := range headers.Value.Map {
			replace(header.Value, conceal.Placeholder)
		}
	}
}

// concealURL keeps only the scheme of a service's address, because some services have a key in place of the host.
func concealURL(address string) string {
	scheme, _, _ := strings.Cut(address, "://")
	if slices.Contains(ownSchemes, scheme) {
		return conceal.URL(address)
	}
	return conceal.Origin(scheme) + "://" + conceal.Placeholder
}

// IsConcealed reports whether Conceal has removed anything from a document.
func IsConcealed(d ddl.Document) bool {
	var r Receiver
	return d.Kind == ddl.KindReceiver && (document.Decode(d, &r) != nil || r.checkNotConcealed() != nil)
}

// checkNotConcealed refuses a declaration that Conceal has written, because it would overwrite the real secrets.
func (r *Receiver) checkNotConcealed() error {
	const advice = "%s stands for a secret that only admins see: write the real value, " +
		"or run signalbox export config as an admin"
	if strings.Contains(r.URL, conceal.Placeholder) {
		return document.At("url", advice, conceal.Placeholder)
	}
	for _, value := range r.Headers { // unordered: the error is the same
		if value == conceal.Placeholder {
			return document.At("headers", advice, conceal.Placeholder)
		}
	}
	return nil
}

// labelOf returns what messages call the target at an index of the targets of an address, which are sorted by name. An
// Alertmanager's name is its host. Any other name comes from the path or the query, so it is not shown.
func labelOf(t target, index int) string {
	if t.name == "" || strings.HasPrefix(t.address, alertmanagerPrefix) {
		return t.name
	}
	return fmt.Sprintf("recipient %d", index+1)
}
