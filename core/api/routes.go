package api

import (
	"net/http"

	"github.com/klauspost/compress/gzhttp"

	"signalbox/core/auth"
	"signalbox/edge/wire"
)

// route is an endpoint, with the role that it requires and its purpose. docs/security.md shows the same table.
type route struct {
	pattern string
	role    auth.Role // empty for a public route
	what    string
	serve   http.Handler

	long   bool // the response can last indefinitely, and is ended when the caller's token becomes invalid
	agents bool // the route is also served on the port for agents
	shared bool // with ?age=SECONDS, identical requests may share a response

	// Callers with a scope are refused, unless one of these is set.
	read   readFunc // replaces serve, and sees only what the caller may read
	noData bool     // the route reveals none of the cluster's data
}

// needs returns the lowest role that may make the request.
func (rt *route) needs() auth.Role {
	if rt.read != nil || rt.noData {
		return auth.Scoped
	}
	return rt.role
}

// routes lists every endpoint of the API.
func (s *Server) routes() []route {
	current := s.requireCurrent
	return []route{
		// Agents.
		{pattern: "GET /v1/agent", role: auth.Agent, what: "send readings", serve: s.Agents, long: true, agents: true},
		{pattern: "POST " + wire.RenewPath, role: auth.Agent, what: "renew the agent's certificate", serve: current(s.renew), agents: true},
		{pattern: "POST " + wire.EnrollPath, what: "enroll an agent with an invitation code", serve: current(s.enroll), agents: true},
		{pattern: "GET " + wire.CAPath, what: "get the CA certificate", serve: handler(s.ca), agents: true},

		// Queries and status.
		{pattern: "GET /v1/query", role: auth.Read, what: "run a SQL query", read: (*reader).query, shared: true},
		{pattern: "POST /v1/query", role: auth.Read, what: "run a SQL query", read: (*reader).query},
		{pattern: "GET " + exportPath, role: auth.Read, what: "export a stream or table", read: (*reader).export, long: true},
		{pattern: "GET /v1/status", role: auth.Read, what: "get the cluster status",
			serve: handler(func(http.ResponseWriter, *http.Request) (any, error) { return s.Status(), nil }), shared: true},
		{pattern: "GET /v1/tables", role: auth.Read, what: "list streams and tables", read: (*reader).tables, shared: true},
		{pattern: "GET /v1/documents", role: auth.Read, what: "list dashboards and receiver definitions",
			read: (*reader).documents, shared: true},
		{pattern: "GET /v1/filters", role: auth.Read, what: "list the values of dashboard filters",
			read: (*reader).filters, shared: true},
		{pattern: "GET /v1/alerts", role: auth.Read, what: "list alerts", read: (*reader).alerts, shared: true},
		{pattern: "GET " + ReceiversPath, role: auth.Read, what: "list receivers and their delivery status",
			serve: s.atLeader(s.receivers)},
		{pattern: "POST " + TestPath, role: auth.Operate, what: "send a test notification", serve: s.atLeader(s.testReceiver)},
		{pattern: "GET /v1/events", role: auth.Read, what: "follow changes", serve: handler(s.events), long: true},
		{pattern: "GET /gtfs-rt/vehicle-positions.pb", role: auth.Read, what: "get the GTFS Realtime feed",
			read: (*reader).positions, shared: true},
		{pattern: "GET " + OpenAPIPath, role: auth.Read, what: "get the OpenAPI description", serve: handler(s.serveOpenAPI),
			noData: true},
		{pattern: "GET /metrics", role: auth.Read, what: "get Prometheus metrics", serve: s.Metrics},

		// Operations.
		{pattern: "POST /v1/alerts", role: auth.Operate, what: "silence, acknowledge and close alerts", serve: current(s.act)},
		{pattern: "POST /v1/agents/park", role: auth.Operate, what: "park an agent", serve: current(s.park)},
		{pattern: "POST /v1/agents/retire", role: auth.Operate, what: "retire an agent", serve: current(s.retire)},
		{pattern: "POST /v1/retire", role: auth.Operate, what: "retire a device", serve: current(s.retireDevice)},
		{pattern: "POST " + RowsPath, role: auth.Operate, what: "edit a row of an editable table", serve: current(s.editRow)},
		{pattern: "POST " + LoadRowsPath, role: auth.Operate, what: "load a file into an editable table", serve: current(s.loadRows)},
		{pattern: "POST " + PollPath, role: auth.Operate, what: "poll the source of a table now", serve: s.atLeader(s.pollRows)},

		// Administration.
		{pattern: "POST /v1/apply", role: auth.Admin, what: "change streams, tables, alerts and receivers", serve: current(s.apply)},
		{pattern: "GET /v1/jobs", role: auth.Read, what: "list recompute jobs", serve: current(s.jobs)},
		{pattern: "POST /v1/jobs/cancel", role: auth.Admin, what: "cancel a recompute job", serve: current(s.cancelJob)},
		{pattern: "POST /v1/refresh", role: auth.Admin, what: "recompute a table from history", serve: current(s.refresh)},
		{pattern: "POST /v1/sinks/sync", role: auth.Admin, what: "resend stored rows to a sink",
			serve: current(s.syncSink)},
		{pattern: "POST /v1/sinks/dismiss", role: auth.Admin, what: "dismiss the gaps of a sink",
			serve: current(s.dismissSink)},
		{pattern: "POST " + ImportPath, role: auth.Admin, what: "import past readings", serve: current(s.importStep)},
		{pattern: "POST /v1/forget", role: auth.Admin, what: "remove the data of a device or a person", serve: current(s.forget)},
		{pattern: "POST " + MembersPath, role: auth.Admin, what: "change the cluster's members", serve: s.atLeader(s.members)},
		{pattern: "POST " + BackupPath, role: auth.Admin, what: "download a backup, with all its data", serve: current(s.backup)},
		{pattern: "POST " + DebugPath, role: auth.Admin, what: "download status and profiles for a bug report",
			serve: handler(s.debug)},
		{pattern: "POST /v1/agents/invite", role: auth.Admin, what: "invite an agent", serve: current(s.invite)},
		{pattern: "POST /v1/agents/revoke", role: auth.Admin, what: "revoke an agent's certificates", serve: current(s.revokeAgent)},
		{pattern: "GET /v1/tokens", role: auth.Admin, what: "list tokens", serve: current(s.listTokens)},
		{pattern: "POST /v1/tokens", role: auth.Admin, what: "create a token", serve: current(s.createToken)},
		{pattern: "POST /v1/tokens/revoke", role: auth.Admin, what: "revoke a token", serve: current(s.revokeToken)},

		// Browser sessions.
		{pattern: "POST /v1/login/renew", role: auth.Read, what: "extend a session", serve: current(s.renewLogin), noData: true},
		{pattern: "GET /v1/login", what: "get the current user", serve: handler(s.me)},
		{pattern: "POST /v1/login", what: "log in with a token", serve: current(s.login)},
		{pattern: "POST /v1/login/oidc/start", what: "start single sign-on", serve: handler(s.startSSO)},
		{pattern: "POST /v1/login/oidc/finish", what: "finish single sign-on", serve: current(s.finishSSO)},
		{pattern: "POST /v1/logout", what: "log out", serve: current(s.logout)},

		// Health checks and the web UI.
		{pattern: "GET /healthz", what: "check liveness", serve: http.HandlerFunc(s.alive), agents: true},
		{pattern: "GET /readyz", what: "check readiness", serve: http.HandlerFunc(s.ready), agents: true},
		{pattern: "GET /", what: "get the web UI's static files", serve: s.Page},
	}
}

// AgentHandler serves the port that is for agents only.
func (s *Server) AgentHandler() http.Handler {
	return s.handler(func(rt *route) bool { return rt.agents })
}

// Handler serves all routes.
func (s *Server) Handler() http.Handler {
	s.applies = make(chan struct{}, maxApplies)
	return s.handler(func(*route) bool { return true })
}

// handler serves the routes for which has returns true.
func (s *Server) handler(has func(*route) bool) http.Handler {
	mux := http.NewServeMux()
	for _, rt := range s.routes() {
		if rt.read != nil {
			rt.serve = s.reading(rt.read)
		}
		if rt.serve == nil || !has(&rt) {
			continue
		}

		// Agent routes and long responses are not compressed, because they must pass each message on at once.
		if rt.role != auth.Agent && !rt.long {
			rt.serve = gzhttp.GzipHandler(rt.serve)
		}
		if rt.shared {
			rt.serve = (&answerCache{audience: s.audience}).handler(rt.serve) // wraps gzip, so a shared answer is compressed once
		}
		mux.Handle(rt.pattern, s.guard(&rt, rt.serve))
	}

	var all http.Handler = mux
	if s.Hosts != nil {
		all = s.Hosts.Handler(mux)
	}
	return withMinBodyRate(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff") // a browser must never render text from a device as HTML
		w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
		all.ServeHTTP(w, r)
	}))
}
