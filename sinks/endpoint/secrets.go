package endpoint

import "signalbox/internal/conceal"

// secretsOf collects the parts of an endpoint's settings that a response may echo, and that must not appear in errors.
func secretsOf(o *Options) *conceal.Secrets {
	all := &conceal.Secrets{}
	all.AddURL(o.URL)
	all.AddURL(o.Proxy)
	for name, value := range o.Headers { // unordered: into a set
		all.AddHeader(name, value)
	}
	return all
}
