package sinks

import "testing"

func TestPublicAddress(t *testing.T) {
	for in, want := range map[string]string{
		"tcp://broker:1883":                "tcp://broker:1883",
		"wss://user:pw@broker/key?token=x": "wss://broker",
		"user:pw@broker:9092":              "broker:9092",
		"http://user:12/34@host":           "(address not shown)",
		"http://user:p%w@host":             "(address not shown)",
	} {
		if got := PublicAddress(in); got != want {
			t.Errorf("%s is shown as %s, want %s", in, got, want)
		}
	}
}
