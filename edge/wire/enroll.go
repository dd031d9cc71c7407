package wire

import (
	"encoding/base64"
	"encoding/json"

	"signalbox/engine/errcode"
)

// Paths of requests of agents beside the link.
const (
	CAPath     = "/v1/ca"
	EnrollPath = "/v1/agents/enroll"
	RenewPath  = "/v1/agents/renew"
)

// Invitation is what the code for a new agent contains.
type Invitation struct {
	Core  []string `json:"core"` // nodes, host:port
	CA    []string `json:"ca"`   // beginnings of the SHA-256 of the authority's certificates, hexadecimal
	Token string   `json:"token"`
	Agent string   `json:"agent,omitempty"` // empty in codes of older cores
	// Names are hosts in the nodes' certificates, if Core is a load balancer. They are verified, and never dialled.
	Names []string `json:"names,omitempty"`
}

// ReadInvitation reads a code.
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

// Enroll asks for a certificate. Token is of an invitation; who renews has none.
type Enroll struct {
	Token   string `json:"token,omitempty"`
	Request string `json:"request"` // PEM
}

// Certificate is the answer: a certificate for a name, with those between it and the authority (PEM).
type Certificate struct {
	Agent       string `json:"agent"`
	Certificate string `json:"certificate"`
}
