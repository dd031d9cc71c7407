package api

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"signalbox/core/auth"
	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/internal/certs"
	"signalbox/internal/errcode"
)

// invitationLifetime is how long an invitation is valid.
const invitationLifetime = 7 * 24 * time.Hour

// Authority is the CA that issues certificates to agents.
type Authority struct {
	// CA returns the cluster's CA certificates as PEM.
	CA func() ([]byte, error)
	// Nodes returns the addresses at which agents reach the cluster, as host:port.
	Nodes func() []string
	// Sign issues a certificate for a certificate signing request. It is nil if this node cannot sign.
	Sign func(agent string, request []byte, since time.Time) ([]byte, error)

	// Names returns wire.Invitation.Names. It may be nil.
	Names func() []string
}

// checkCanSign fails unless this node can sign certificates. a may be nil.
func (a *Authority) checkCanSign() error {
	if a == nil || a.Sign == nil {
		return errcode.Errorf(errcode.Conflict, "this node has no authority for agents: `signalbox cert node` writes one, "+
			"sign.pem beside its certificate. With an authority of your own, give the agent a certificate by hand: docs/security.md")
	}
	return nil
}

// Invitation is the answer to POST /v1/agents/invite.
type Invitation struct {
	Agent string `json:"agent"`
	Code  string `json:"code,omitempty"`
	Ends  string `json:"ends,omitempty"`
}

// code encodes an invitation as the string that is given to the agent.
func (a *Authority) code(agent, secret string) (string, error) {
	ca, err := a.CA()
	var prints []string
	for _, p := range certs.Fingerprints(ca) {
		prints = append(prints, hex.EncodeToString(p[:16]))
	}

	inv := wire.Invitation{Core: a.Nodes(), CA: prints, Token: secret, Agent: agent}
	if a.Names != nil {
		inv.Names = a.Names()
	}
	text, _ := json.Marshal(inv) // cannot fail for strings
	return base64.RawURLEncoding.EncodeToString(text), err
}

// AgentRequest is the body of requests about an agent.
type AgentRequest struct {
	Agent string `json:"agent"`
}

// readAgentName reads an AgentRequest, and returns the validated name.
func (s *Server) readAgentName(w http.ResponseWriter, r *http.Request) (name string, err error) {
	const must = `the body must be {"agent": "NAME"}`
	var req AgentRequest
	if err = decode(w, r, &req, must); err != nil {
		return "", err
	}
	if err = checkName(req.Agent, wire.MaxNameBytes); err != nil {
		err = errcode.Errorf(errcode.Invalid, "%s: %w", must, err)
	}
	return req.Agent, err
}

func (s *Server) invite(w http.ResponseWriter, r *http.Request) (any, error) {
	name, err := s.readAgentName(w, r)
	if err == nil {
		err = s.Authority.checkCanSign()
	}
	if err != nil {
		return nil, err
	}

	secret, hash := newSecret()
	code, err := s.Authority.code(name, secret)
	if err != nil {
		return nil, err
	}

	ends := s.Access.Clock().Add(invitationLifetime).UnixMicro()
	pass := fsm.Pass{Kind: fsm.PassInvite, Name: name, Role: auth.Agent, Hash: hash, Ends: ends}
	return Invitation{Agent: name, Code: code, Ends: Timestamp(ends)}, s.commitPass(r, "agents invite", name, "", fsm.PassItem(pass))
}

// revokeAgent revokes all certificates that have been issued to an agent so far, including stolen ones.
func (s *Server) revokeAgent(w http.ResponseWriter, r *http.Request) (any, error) {
	name, err := s.readAgentName(w, r)
	if err != nil {
		return nil, err
	}
	revocation := fsm.Pass{Kind: fsm.PassRevoked, Name: name, Role: auth.Agent}
	return AgentRequest{Agent: name}, s.commitPass(r, "agents revoke", name, "", fsm.PassItem(revocation))
}

func (s *Server) ca(w http.ResponseWriter, _ *http.Request) (any, error) {
	if s.Authority == nil {
		return nil, errcode.Errorf(errcode.NotFound, "this node has no certificates")
	}
	ca, err := s.Authority.CA()
	if err == nil {
		w.Header().Set("Content-Type", "application/x-pem-file")
		_, _ = w.Write(ca)
	}
	return nil, err
}

// enroll exchanges an invitation for a certificate. The agent sends only a signing request, and keeps its private key.
func (s *Server) enroll(w http.ResponseWriter, r *http.Request) (any, error) {
	var req wire.Enroll
	if decode(w, r, &req, "") != nil {
		// The decoder's error is left out, because it could quote the secret.
		return nil, errcode.Errorf(errcode.Invalid, "enroll: this is not what signalbox-edge enroll sends")
	}

	p := s.Access.find(strings.TrimSpace(req.Token), fsm.PassInvite)
	if p == nil {
		return nil, s.Access.refuseToken(r)
	}

	cert, err := s.sign(p.Name, req.Request, s.Access.Clock())
	if err != nil {
		return nil, err
	}

	// Revoke the invitation, so that it works only once. $audit names the agent as the caller.
	r = r.WithContext(auth.With(r.Context(), auth.Caller{Name: p.Name, Role: auth.Agent}))
	invitation := fsm.Pass{Kind: fsm.PassInvite, Name: p.Name, Hash: p.Hash}
	return cert, s.commitPass(r, "enroll", p.Name, "from "+sourceNetwork(r).Addr().String(), fsm.RevokeItem(invitation))
}

// renew issues a new certificate to an agent that presents a valid one.
func (s *Server) renew(w http.ResponseWriter, r *http.Request) (any, error) {
	var req wire.Enroll
	by := Caller(r)
	if decode(w, r, &req, "") != nil || by.Role != auth.Agent {
		return nil, errcode.Errorf(errcode.Invalid, "renew: this is not what an agent with a certificate sends")
	}
	_, since := s.Access.agent(r)
	return s.sign(by.Name, req.Request, since)
}

func (s *Server) sign(agent, request string, since time.Time) (c wire.Certificate, err error) {
	if err := s.Authority.checkCanSign(); err != nil {
		return c, err
	}
	cert, err := s.Authority.Sign(agent, []byte(request), since)
	if err != nil {
		return c, errcode.Errorf(errcode.Invalid, "certificate for %s: %w", agent, err)
	}
	return wire.Certificate{Agent: agent, Certificate: string(cert)}, nil
}
