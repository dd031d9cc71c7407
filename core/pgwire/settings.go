package pgwire

import (
	"context"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"signalbox/core/pgwire/internal/dialect"
	"signalbox/engine/column"
)

// serverVersion is the version of PostgreSQL that the server claims to be. Tools choose their queries by it.
const serverVersion = "15.0"

// settings holds a session's run-time parameters, which SET changes and SHOW shows.
type settings struct {
	user     string
	database string
	values   map[string]string // by lower-case name

	// zone and timeout are the parsed values of timezone and statement_timeout. A timeout of 0 means none.
	zone    *time.Location
	timeout time.Duration

	// initial has the values to which RESET returns.
	initial map[string]string
	// told has the values that were last reported to the client.
	told map[string]string
	// onCommit and onRollback are what values becomes at the end of the transaction. They are nil until the
	// transaction changes a setting. SET LOCAL changes values, but not onCommit.
	onCommit, onRollback map[string]string
}

const maxSettings, maxSettingBytes = 1000, 16 << 10

// reported lists the settings that are sent to the client whenever they change.
var reported = []string{
	"server_version", "server_encoding", "client_encoding", "application_name", "DateStyle", "IntervalStyle",
	"TimeZone", "integer_datetimes", "standard_conforming_strings", "default_transaction_read_only",
	"in_hot_standby", "is_superuser", "session_authorization",
}

var defaults = map[string]string{
	"server_version":                serverVersion,
	"server_version_num":            "150000",
	"server_encoding":               "UTF8",
	"client_encoding":               "UTF8",
	"application_name":              "",
	"datestyle":                     "ISO, MDY",
	"intervalstyle":                 "postgres",
	"timezone":                      "UTC",
	"integer_datetimes":             "on",
	"standard_conforming_strings":   "on",
	"default_transaction_read_only": "on",
	"transaction_read_only":         "on",
	"in_hot_standby":                "off",
	"is_superuser":                  "off",
	"session_authorization":         "",
	"transaction_isolation":         "read committed",
	"default_transaction_isolation": "read committed",
	"search_path":                   `"$user", public`,
	"max_identifier_length":         "63",
	"statement_timeout":             "0",
	"lock_timeout":                  "0",
	"extra_float_digits":            "1",
	"bytea_output":                  "hex",
	"lc_collate":                    "C",
	"lc_ctype":                      "C",
	"lc_monetary":                   "C",
	"client_min_messages":           "notice",
	"max_connections":               strconv.Itoa(maxSessions),
	"max_index_keys":                "32",
	"block_size":                    "8192",
	"ssl":                           "on",
	"wal_level":                     "replica",
	"jit":                           "off",
	"row_security":                  "on",
	"default_table_access_method":   "heap",
	"default_tablespace":            "",
}

func newSettings() *settings {
	return &settings{values: maps.Clone(defaults), told: map[string]string{}, zone: time.UTC, database: "signalbox"}
}

// applyStartup applies one parameter of the startup message.
func (s *settings) applyStartup(name, value string) error {
	switch name {
	case "user":
		s.values["session_authorization"] = value
	case "database":
		s.database = value
	case "replication":
		return refusal(stateNotSupported, "there is no replication here")
	case "options":
		// The value has command-line options of the form -c name=value or --name=value. A backslash escapes a space, as
		// in -c application_name=my\ tool. o[1] is the name, and o[2] the value.
		for _, o := range regexp.MustCompile(`(?:-c\s*|--)([\w.]+)=((?:\\.|\S)*)`).FindAllStringSubmatch(value, -1) {
			if err := s.set(o[1], strings.ReplaceAll(o[2], `\`, "")); err != nil {
				return err
			}
		}
	default:
		return s.set(name, value)
	}
	return nil
}

// set checks and stores a setting. Settings that have no effect here are stored too, because a tool may read them back.
func (s *settings) set(name, value string) error {
	name = strings.ToLower(name)
	plain := strings.ToLower(strings.Trim(value, `'"`))
	switch name {
	case "timezone":
		loc, ok := sessionZone(value)
		if !ok {
			return refusal(stateInvalidParameterValue, "there is no time zone %q; write a name like Europe/Helsinki", value)
		}
		s.zone, value = loc, loc.String()
	case "client_encoding":
		plain = strings.NewReplacer("-", "", "_", "").Replace(plain)
		if plain != "utf8" && plain != "unicode" && plain != "sqlascii" {
			return refusal(stateInvalidParameterValue, "texts are in UTF8, not in %s: set client_encoding to UTF8", value)
		}
		value = "UTF8"
	case "datestyle":
		if !strings.HasPrefix(plain, "iso") {
			return refusal(stateInvalidParameterValue, "dates are written as ISO does")
		}
		value = "ISO, MDY"
	case "intervalstyle":
		if plain != "postgres" {
			return refusal(stateInvalidParameterValue, "intervals are written in the style postgres")
		}
	case "statement_timeout":
		d, ok := duration(plain)
		if !ok {
			return refusal(stateInvalidParameterValue, "statement_timeout %q: write milliseconds, or 5s", value)
		}
		s.timeout = d
	case "standard_conforming_strings":
		if plain != "on" && plain != "true" {
			return refusal(stateInvalidParameterValue, `a backslash has no meaning in '…': write E'…'`)
		}
	case "server_version", "server_encoding", "session_authorization", "is_superuser", "integer_datetimes":
		return refusal(stateFixedSetting, "%s can't be changed", name)
	}

	s.values[name] = value
	return nil
}

// duration parses a timeout such as 5s or 1min. A bare number is in milliseconds.
func duration(s string) (time.Duration, bool) {
	if n, err := strconv.Atoi(s); err == nil && n >= 0 {
		return time.Duration(n) * time.Millisecond, true
	}
	d, err := time.ParseDuration(strings.ReplaceAll(strings.ReplaceAll(s, " ", ""), "min", "m"))
	return d, err == nil && d >= 0
}

// sessionZone parses the setting timezone. Besides the names that dialect.FindZone knows, it accepts a number of hours.
// Unlike a POSIX offset, that number is positive east of Greenwich.
func sessionZone(name string) (*time.Location, bool) {
	name = strings.Trim(name, `'" `)
	if hours, err := strconv.ParseFloat(name, 64); err == nil && math.Abs(hours) < 16 {
		// Spell the number as a POSIX offset, whose sign is the opposite: 2 becomes UTC-02:00.
		name = "UTC" + time.Unix(0, 0).In(time.FixedZone("", int(-hours*3600))).Format("-07:00")
	}
	return dialect.FindZone(name)
}

// saveInitial makes the settings of the startup message those to which RESET returns.
func (s *settings) saveInitial() { s.initial = maps.Clone(s.values) }

// change sets a value within the current transaction, as SET does. A local change lasts only until the transaction
// ends.
func (s *settings) change(name, value string, local bool) error {
	name = strings.ToLower(name)
	_, known := s.values[name]
	tooMany := !known && len(s.values) >= maxSettings
	if tooMany || len(name)+len(value) > maxSettingBytes {
		return refusal(stateLimitExceeded, "a session may have %d settings of %d bytes each", maxSettings, maxSettingBytes)
	}

	if s.onRollback == nil {
		s.onRollback = maps.Clone(s.values)
		s.onCommit = maps.Clone(s.values)
	}
	err := s.set(name, value)
	if err == nil && !local {
		s.onCommit[name] = s.values[name]
	}
	return err
}

// end keeps or undoes the changes of a transaction.
func (s *settings) end(commit bool) {
	if s.onRollback == nil {
		return
	}

	s.values = s.onRollback
	if commit {
		s.values = s.onCommit
	}
	s.onRollback = nil
	s.onCommit = nil

	// Bring the parsed fields in line with the values.
	for _, name := range []string{"timezone", "statement_timeout"} {
		_ = s.set(name, s.values[name]) // the value has been accepted before
	}
}

// report sends the client those of the reported settings that have changed since they were last sent.
func (x *session) report() {
	s := x.settings
	for _, name := range reported {
		value := s.values[strings.ToLower(name)]
		if known, ok := s.told[name]; !ok || known != value {
			s.told[name] = value
			x.out.Send(&pgproto3.ParameterStatus{Name: name, Value: value})
		}
	}
}

// set runs SET [SESSION | LOCAL] name = value and SET TIME ZONE. It accepts and ignores forms such as SET TRANSACTION
// and SET ROLE. w has the words after SET.
func (x *session) set(w []string) (*portal, error) {
	done := &portal{tag: "SET"}
	local := len(w) > 1 && w[0] == "local"
	if len(w) > 1 && (w[0] == "session" || w[0] == "local") {
		w = w[1:]
	}

	switch {
	case len(w) < 2:
		return nil, refusal(stateSyntaxError, "write SET name TO value")
	case w[0] == "transaction" || w[0] == "characteristics" || w[0] == "role" || w[0] == "authorization":
		return done, nil
	case w[0] == "time" && w[1] == "zone":
		w = append([]string{"timezone", "to"}, w[2:]...)
	case w[0] == "names":
		w = []string{"client_encoding", "to", w[1]}
	}

	at := slices.IndexFunc(w, func(s string) bool { return s == "=" || s == "to" })
	if at < 1 || at+1 >= len(w) {
		return nil, refusal(stateSyntaxError, "write SET name TO value")
	}
	name := strings.Join(w[:at], "")
	value := strings.Join(w[at+1:], "")
	if value == "default" || (name == "timezone" && value == "local") {
		value = x.settings.initial[name]
	}

	if err := x.settings.change(name, value, local); err != nil {
		return nil, err
	}
	x.report()
	return done, nil
}

// reset restores the initial value of one setting, or of all settings if name is "all".
func (x *session) reset(name, tag string) (*portal, error) {
	s := x.settings
	for n := range s.values {
		initial := s.initial[n]
		// After SET LOCAL name TO DEFAULT the current value is the initial one, but a commit may still bring back
		// another.
		changed := s.values[n] != initial || (s.onCommit != nil && s.onCommit[n] != initial)
		if changed && (name == "all" || name == n) {
			if err := s.change(n, initial, false); err != nil {
				return nil, err
			}
		}
	}

	x.report()
	return &portal{tag: tag}, nil
}

func (x *session) show(w []string) (*portal, error) {
	name := strings.Join(w, "")
	switch name {
	case "transactionisolationlevel":
		name = "transaction_isolation"
	case "all":
		s := &column.Schema{Time: -1, Fields: []column.Field{
			{Name: "name", Type: column.Of(column.String)},
			{Name: "setting", Type: column.Of(column.String)},
			{Name: "description", Type: column.Of(column.String)},
		}}
		b := column.NewBatch(s, 0)
		for _, n := range slices.Sorted(maps.Keys(x.settings.values)) {
			b.AppendRow(column.Str(n), column.Str(x.settings.values[n]), column.Str(""))
		}
		return newPortal("SHOW", b), nil
	}

	v, ok := x.settings.values[name]
	if !ok {
		return nil, refusal(stateUndefinedObject, "there is no setting %q here", name)
	}

	shown := name
	for _, r := range reported {
		if strings.EqualFold(r, name) {
			shown = r
		}
	}
	return oneRow("SHOW", shown, v), nil
}

// withTimeout applies the session's statement_timeout to a context.
func (s *settings) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if s.timeout == 0 {
		return ctx, func() {}
	}
	return context.WithTimeoutCause(ctx, s.timeout, refusal(stateQueryCanceled, "canceling statement due to statement timeout"))
}
