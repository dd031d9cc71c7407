package transcode

import (
	"testing"

	"github.com/fxamacker/cbor/v2"
)

func TestFloatsOfCBORKeepTheirDigits(t *testing.T) {
	payload, err := cbor.Marshal(map[string]any{"v": []any{float32(21.3), float32(-12345.6), 21.3, 1234567.875, float64(1 << 40)}})
	if err != nil {
		t.Fatal(err)
	}
	v, err := fromCBOR(payload)
	if text, _ := JSON(v); err != nil || string(text) != `{"v":[21.3,-12345.6,21.3,1234567.875,1099511627776]}` {
		t.Errorf("%s %v", text, err)
	}
}
