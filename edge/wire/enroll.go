package wire

import (
	"encoding/base64"
	"encoding/json"

	"signalbox/internal/errcode"
)

// These are the paths of the HTTP requests that agents make outside the link.
const (
	CAPath     = "/v1/ca"
	EnrollPath = "/v1/agents/enroll"
	RenewPath  = "/v1/agents/renew"
)

// Invitation is what the code for a new agent contains.
type Invitation struct {
	Core  []string `json:"core"` // nodes, host:port
	CA    []string `json:"ca"`   // prefixes of the SHA-256 fingerprints of the CA certificates, in hex
	Token string   `json:"token"`
	Agent string   `json:"agent,omitempty"` // empty in codes of older cores
	// Names are hosts in the nodes' certificates, if Core is a load balancer. They are verified, and never dialled.
	Names []string `json:"names,omitempty"`
}

// ReadInvitation decodes an invitation code.
func ReadInvitation(code string) (i Invitation, err error) {
	text, err := base64.RawURLEncoding.DecodeString(code)
	if err == nil {
		err = json.Unmarshal(text, &i)
	}
	if err != nil || len(i.Core) == 0 || len(i.CA) == 0 || i.Token == "" {
		return i, errcode.Errorf(errcode.Invalid, "this is no whole code: copy all of what `signalbox agents invite NAME` printed")
	}
	return i, nil
}

// Enroll asks for a certificate. Token comes from an Invitation, and is empty in a renewal.
type Enroll struct {
	Token   string `json:"token,omitempty"`
	Request string `json:"request"` // PEM
}

// Certificate answers Enroll with the agent's name and its certificate, followed by any intermediates (PEM).
type Certificate struct {
	Agent       string `json:"agent"`
	Certificate string `json:"certificate"`
}
