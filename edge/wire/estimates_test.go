package wire

import (
	"net/http"
	"reflect"
	"testing"
)

func TestEstimatesAreNegotiated(t *testing.T) {
	features := Features{Compact: true, Fleet: true}
	h := features.AddTo(http.Header{})
	released := AcceptsEstimates(h)
	AcceptEstimates(h)
	if released || !AcceptsEstimates(h) || FeaturesOf(h) != features {
		t.Errorf("header %v", h)
	}
	if m, err := DecodeMessage([]byte{17, 6}); err != nil || !reflect.DeepEqual(m, &Estimates{Readings: 6}) {
		t.Errorf("%v: %v", m, err)
	}
}
