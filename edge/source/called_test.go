package source

import (
	"strings"
	"testing"
)

func TestASourceIsCalledByItsSchemeAndHost(t *testing.T) {
	for address, want := range map[string]string{
		"kafka://a:9092,b:9092":                   "kafka://a:9092,b:9092",
		"amqp://anna:SES/A@ME@host/vhost":         "amqp://(hidden)",
		"https://host/s?k=SESAME&m={back}&SESAME": "https://host",
		"https://host/SESAME/feed":                "https://host",
		"kinesis://eu?endpoint=http://u:SESAME@h": "kinesis://(hidden)",
		"htps://anna:SESAME%zz@host":              "htps://host",
	} {
		c := Config{URL: address}
		if got := c.Called(); got != want {
			t.Errorf("%s is called %s, want %s", address, got, want)
		}
		if err := c.Validate(); err != nil && strings.Contains(err.Error(), "SES") {
			t.Errorf("the error shows the secret: %v", err)
		}
	}
}
