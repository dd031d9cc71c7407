package condition

import (
	"time"
)

// The codes, by class.
const (
	// Class Lost.
	HistoryLost      Code = "history_lost"
	HistoryShortened Code = "history_shortened"
	ResultsLost      Code = "results_lost"
	ArchiveGap       Code = "archive_gap"
	BackupIncomplete Code = "backup_incomplete"
	DatabaseEmptied  Code = "database_emptied"
	SinkRowsRefused  Code = "sink_rows_refused"
	SinkRowsSkipped  Code = "sink_rows_skipped"
	PayloadsDropped  Code = "payloads_dropped"
	PublishDenied    Code = "publish_denied"
	AlertTooLarge    Code = "alert_too_large"
	ReadingsDropped  Code = "readings_dropped"
	MessagesLost     Code = "messages_lost"
	SessionLost      Code = "session_lost"
	SamplesLost      Code = "samples_lost"

	// Class Wrong.
	StateLimit        Code = "state_limit"
	InputEvicted      Code = "input_evicted"
	TableFailing      Code = "table_failing"
	LateRowsMissed    Code = "late_rows_missed"
	TotalsStale       Code = "totals_stale"
	RepairFailing     Code = "repair_failing"
	PurgeFailing      Code = "purge_failing"
	DestinationShared Code = "destination_shared"
	RowsDoubled       Code = "rows_doubled"
	RowsLeftBehind    Code = "rows_left_behind"
	HistoryUnwritable Code = "history_unwritable"
	StateDiverged     Code = "state_diverged"
	CommandUnsent     Code = "command_unsent"
	CommandOvertaken  Code = "command_overtaken"
	RetractionUnsent  Code = "retraction_unsent"
	SourceFailing     Code = "source_failing"

	// Class Blind.
	RuleInputRefused   Code = "rule_input_refused"
	RuleFieldVanished  Code = "rule_field_vanished"
	RuleFailing        Code = "rule_failing"
	RuleJoinMisses     Code = "rule_join_misses"
	AgentBlocked       Code = "agent_blocked"
	AgentDuplicate     Code = "agent_duplicate"
	AlertStatesDropped Code = "alert_states_dropped"

	// Class Advice.
	AgentBehind        Code = "agent_behind"
	AgentHint          Code = "agent_hint"
	AgentRejected      Code = "agent_rejected"
	AlertsLate         Code = "alerts_late"
	ArchiveBehind      Code = "archive_behind"
	ArchiveDoubled     Code = "archive_doubled"
	CertificateRenewal Code = "certificate_renewal"
	DevicesPausing     Code = "devices_pausing"
	DevicesUnlisted    Code = "devices_unlisted"
	FieldVanished      Code = "field_vanished"
	FieldsUnread       Code = "fields_unread"
	HistoryForecast    Code = "history_forecast"
	HistoryIncomplete  Code = "history_incomplete"
	ImportUnfinished   Code = "import_unfinished"
	LateRows           Code = "late_rows"
	Membership         Code = "membership"
	MQTTFlood          Code = "mqtt_flood"
	Project            Code = "project"
	PublishUnconfirmed Code = "publish_unconfirmed"
	ReadingsRefused    Code = "readings_refused"
	ReceiverFailing    Code = "receiver_failing"
	RowsRejected       Code = "rows_rejected"
	SamplesFailed      Code = "samples_failed"
	ScopeAmbiguous     Code = "scope_ambiguous"
	SettingPending     Code = "setting_pending"
	SinkAdvice         Code = "sink_advice"
	SinkGap            Code = "sink_gap"
	SinkTableUnknown   Code = "sink_table_unknown"
	SourceAdvice       Code = "source_advice"
	SourceUnusable     Code = "source_unusable"
	TableNotLoaded     Code = "table_not_loaded"
	TableOutdated      Code = "table_outdated"
	TableUnexpiring    Code = "table_unexpiring"
	TemplateFailing    Code = "template_failing"
	TimeZone           Code = "time_zone"
	TokenDisabled      Code = "token_disabled"
	ValuesRefused      Code = "values_refused"

	// Class Advice, with Info.HasField.
	AgentUnhealthy Code = "agent_unhealthy"
	ClockWrong     Code = "clock_wrong"
	NodeUnhealthy  Code = "node_unhealthy"
	QuerySuspended Code = "query_suspended"
	SinkFailing    Code = "sink_failing"
)

// infoByCode describes every code. docs/troubleshooting.md is generated from it.
var infoByCode = map[Code]Info{
	HistoryLost: {Class: Lost, Kind: Damage,
		Meaning: "History has lost readings to a damaged or full disk, and no other node has them.",
		Remedy:  "Check the disk. Tables keep their results. To get the readings back, import them from the archive."},
	HistoryShortened: {Class: Lost, Kind: Event,
		Meaning: "History reached its quota, and deleted readings before their retention ended.",
		Remedy:  "Raise `history.bytes`, enlarge the disk, or shorten the retention to what fits."},
	ResultsLost: {Class: Lost, Kind: Damage,
		Meaning: "Stored results were damaged, or were gone before a sink had them.",
		Remedy:  "Check the disk. `signalbox refresh TABLE` recomputes what history still covers."},
	ArchiveGap: {Class: Lost, Kind: Damage,
		Meaning: "History dropped readings before they were archived.",
		Remedy:  "Keep the archive writable, and keep history for longer than an outage of the archive can last."},
	BackupIncomplete: {Class: Lost, Kind: Damage,
		Meaning: "The newest backup lacks readings, because history was damaged or incomplete.",
		Remedy:  "Keep the older backups, and make another one once history is repaired."},
	DatabaseEmptied: {Class: Lost, Kind: Event,
		Meaning: "The database of a sink was emptied or replaced. Signalbox fills it with the rows that `results.db` still has.",
		Remedy:  "Restore older rows from the database's backup. For a `cassandra_table`, run the sync command in the message."},
	SinkRowsRefused: {Class: Lost, Kind: Event,
		Meaning: "A sink refused rows permanently. They are not retried.",
		Remedy: "`$rejected` has the rows and the reasons. Remove the cause. For a database, then run " +
			"`signalbox sinks sync NAME`."},
	PublishDenied: {Class: Lost, Kind: Event,
		Meaning: "An MQTT broker acknowledges messages on a topic, and no longer sends them back to their publisher.",
		Remedy: "Allow the login to write and read the topic, or raise the broker's `message_size_limit`. " +
			"Then check the devices that follow it."},
	AlertTooLarge: {Class: Lost, Kind: Event,
		Meaning: "The broker of an MQTT receiver disconnects on a notification because of its size, so it was skipped.",
		Remedy:  "Raise the broker's limit, or shorten the receiver's topic or payload."},
	SinkRowsSkipped: {Class: Lost, Kind: Event,
		Meaning: "The MQTT sink skipped rows, because they came faster than it could publish them.",
		Remedy:  "List fewer `mqtt.tables`, set `mqtt.newest_only`, or use a database or Kafka for every row."},
	PayloadsDropped: {Class: Lost, Kind: Event,
		Meaning: "The payloads of several devices share a topic or URL, and some were dropped after a newer one.",
		Remedy: "Set the table's `mqtt_late` or `endpoint_late` to `'true'` if they are events, or to `'false'` if they " +
			"are commands for one actuator."},
	ReadingsDropped: {Class: Lost, Kind: Damage,
		Meaning: "An agent dropped readings, or a restored backup lacks readings that it had sent.",
		Remedy:  "`agents$gaps` has the times and reasons. If the spool was full, raise `spool.quota_bytes`."},
	MessagesLost: {Class: Lost, Kind: Event,
		Meaning: "A source of an agent lost messages before they were stored.",
		Remedy: "Publish with QoS 1, and check that the agent keeps up and that its source retains messages long " +
			"enough."},
	SessionLost: {Class: Lost, Kind: Event,
		Meaning: "The MQTT broker lost an agent's session, with the messages that it had queued.",
		Remedy: "Turn on the broker's persistence, and check its session expiry. If the devices power down with the" +
			" agent, set `park_on_stop`."},
	SamplesLost: {Class: Lost, Kind: Event,
		Meaning: "Samples came too late for the SQL on an agent.",
		Remedy:  "Merge its rows in the core and remove `late: drop` from `reduce`, or raise the `DELAY`."},

	StateLimit: {Class: Wrong, Kind: Event,
		Meaning: "A table or rule has reached a limit of its state, and rejects rows with new keys.",
		Remedy: "For a table, raise `max_keys` on all nodes or group by fewer keys, then run " +
			"`signalbox refresh TABLE`. The limit of an alert rule is fixed: give it `by` columns with fewer values."},
	InputEvicted: {Class: Wrong, Kind: Event,
		Meaning: "A table is incomplete or out of date, because a table that it reads has more rows than memory holds.",
		Remedy:  "Edit the table so that it reads the stream, or only recent rows."},
	TableFailing: {Class: Wrong,
		Meaning: "Nearly all rows have failed in a table for three minutes.",
		Remedy:  "`$rejected` has the rows. Correct the query, for example with `try_cast`, and refresh the table."},
	LateRowsMissed: {Class: Wrong, Kind: Damage, After: 30 * time.Second,
		Meaning: "A table has missed late rows, and no repair will add them.",
		Remedy: "Run the `signalbox refresh` command in the message. If history no longer covers them, or closed " +
			"rows must stay closed, add `--dismiss`."},
	TotalsStale: {Class: Wrong, Kind: Damage,
		Meaning: "A table has ignored revisions of the table that it reads.",
		Remedy:  "Run `signalbox refresh TABLE`."},
	RepairFailing: {Class: Wrong, After: 2 * time.Minute,
		Meaning: "Late rows wait for a repair that fails, or that this node cannot run.",
		Remedy:  "Remove the cause in the message. The repair is retried automatically."},
	PurgeFailing: {Class: Wrong, After: 2 * time.Minute,
		Meaning: "A sink still has rows that `forget` or an edit should have deleted.",
		Remedy:  "Remove the cause in the message. The deletion is retried automatically."},
	DestinationShared: {Class: Wrong,
		Meaning: "Another cluster writes to the destination of a sink.",
		Remedy:  "Give each cluster its own keyspace, schema or prefix."},
	RowsDoubled: {Class: Wrong, Kind: UntilDismissed,
		Meaning: "A database has some readings twice, because their rows from before a restore were not deleted.",
		Remedy: "Delete the older rows, or allow that and refresh the table. Then run `signalbox sinks dismiss " +
			"NAME`."},
	RowsLeftBehind: {Class: Wrong,
		Meaning: "A table was edited or created between a backup and its restore, and a database still has those rows.",
		Remedy: "Apply that edit again. Or delete the rows that were written during the time in the message, and then " +
			"sync and refresh the table. To keep them, run `signalbox sinks dismiss NAME`."},
	HistoryUnwritable: {Class: Wrong, After: 2 * time.Minute,
		Meaning: "A node cannot write history, and new readings wait in memory.",
		Remedy:  "Free or replace the disk before restarting the node."},
	CommandUnsent: {Class: Wrong, After: 2 * time.Minute,
		Meaning: "The newest payload of a table differs from the last one on its MQTT topic or URL, because jobs send no " +
			"commands, because of `mqtt_max_age` or `endpoint_max_age`, or because the broker has lost a retained command.",
		Remedy: "Send it with `signalbox sinks sync mqtt --table NAME`, or leave the devices as they are with " +
			"`signalbox sinks dismiss mqtt`. For an endpoint, write its name in place of `mqtt`. " +
			"The next row of a topic also ends it."},
	CommandOvertaken: {Class: Wrong, Kind: Event,
		Meaning: "Two tables that wait differently share a topic or URL, and an older command has followed a newer one.",
		Remedy: "Check the device. Then give both tables the option `controls`: the same value if they command the same " +
			"thing, and otherwise different values."},
	RetractionUnsent: {Class: Wrong, Kind: Event,
		Meaning: "A repair or a refresh has retracted rows that an endpoint keeps, because line protocol cannot retract a " +
			"point, or because `omit_fields` has `_deleted`.",
		Remedy: "Delete the table's rows of the time in the message at the receiver, and run the sync command in the message."},
	SourceFailing: {Class: Wrong, After: 5 * time.Minute,
		Meaning: "Polls of a static table's source fail, so readings join outdated rows. It notifies after three" +
			" failed polls and five minutes.",
		Remedy: "Remove the cause in the message. The poll is retried automatically."},
	StateDiverged: {Class: Wrong, Kind: Event,
		Meaning: "A node has computed other results from the log than the leader did, so one of the two is wrong.",
		Remedy: "Keep all data directories, and run `signalbox debug` for a bug report. With three or more voters " +
			"up, the minority copies the others' data by itself. With two, add a third. A single node goes on " +
			"with its own results. `signalbox refresh TABLE` recomputes a doubtful table."},

	RuleInputRefused: {Class: Blind,
		Meaning: "A rule cannot fire for some devices, because all their values in a column that it reads have been refused " +
			"for three minutes. This is reported if the devices used to send usable values, or if the refused values look " +
			"like measurements, such as `-3,1 C` and `-3,2 C`.",
		Remedy: "Correct the devices, their mapping or the column's type. If a refused value means that there is no " +
			"reading, list it under `no_value`. If a device is gone, run `signalbox retire`."},
	RuleFieldVanished: {Class: Blind,
		Meaning: "A field that a rule needs has vanished from some devices' messages, and an unread field has " +
			"appeared.",
		Remedy: "If it was renamed, map both names: `from: first($.old, $.new)`. If the new field is unrelated, " +
			"list it under `left_out`. With line protocol, declare the new field as a column in either case. " +
			"If a device is gone, run `signalbox retire`."},
	RuleFailing: {Class: Blind,
		Meaning: "Nearly all rows have failed for three minutes in a rule, or in a table that it reads.",
		Remedy:  "`$rejected` has the rows. Correct the expression, for example with `try_cast`."},
	RuleJoinMisses: {Class: Blind,
		Meaning: "A device is sending, but has no row in any table of limits that a rule joins. Until now, every" +
			" device had one.",
		Remedy: "Add the row; leave its limit empty if the device needs none. If the device is gone, run `signalbox" +
			" retire`."},
	AgentBlocked: {Class: Blind,
		Meaning: "For three minutes, an agent's disk has been full or stuck, its broker has refused a subscription, " +
			"or another client has kept taking its MQTT client ID.",
		Remedy: "Free or replace the disk, or let the agent's user read the topics and restart the agent, or give " +
			"each client its own `mqtt.client_id`. If a proxy ends the connections, set `mqtt.behind_proxy`."},
	AgentDuplicate: {Class: Blind,
		Meaning: "Two agents have the same name, so one of them is refused.",
		Remedy:  "Give each its own `agent` name, or stop one."},
	AlertStatesDropped: {Class: Blind,
		Meaning: "The MQTT broker acknowledges alert states, and then drops them.",
		Remedy:  "Allow the sink's user to write and read the topics under its prefix."},

	AgentBehind: {Class: Advice,
		Meaning: "An agent holds back a stream or lags on it. The alert `StreamHeldBack` reports that.",
		Remedy:  "Check the clocks of its devices, its `linger` and its source."},
	AgentHint: {Class: Advice,
		Meaning: "An agent suggests a setting, or has a warning.",
		Remedy:  "Follow the message. `signalbox agents show NAME` has more."},
	AgentRejected: {Class: Advice,
		Meaning: "An agent is refused for its version or certificate. The alert `SiteOffline` reports its absence.",
		Remedy:  "Upgrade the agent, or enroll it again."},
	AlertsLate: {Class: Advice,
		Meaning: "Readings came too late to raise an alert.",
		Remedy:  "Look at `alerts_history`. Receivers get a summary of such episodes, unless the rule has `notify_late: false`."},
	ArchiveBehind: {Class: Advice,
		Meaning: "The archive cannot be written yet. The alert `SinkBehind` reports a lasting failure.",
		Remedy:  "Remove the cause in the message. The archive then catches up from history."},
	ArchiveDoubled: {Class: Advice,
		Meaning: "The archive may have readings twice after a restore.",
		Remedy:  "Move the files that the message names out of the archive, and import them."},
	CertificateRenewal: {Class: Advice,
		Meaning: "A node cannot renew its certificate. The alert `CertificateEnds` reports the expiry.",
		Remedy:  "Remove the cause in the message, or replace the certificate."},
	DevicesPausing: {Class: Advice,
		Meaning: "Devices repeatedly go silent and return.",
		Remedy:  "Check their signal and power, or raise `absent_for`."},
	DevicesUnlisted: {Class: Advice,
		Meaning: "A static table that a rule joins lacks some devices, which may be intended.",
		Remedy:  "Add their rows, or correct a mistyped name."},
	FieldVanished: {Class: Advice,
		Meaning: "A field has vanished from some devices' messages, and an unread field has appeared.",
		Remedy:  "If it was renamed, map both names: `from: first($.old, $.new)`."},
	FieldsUnread: {Class: Advice,
		Meaning: "Messages have fields that no mapping reads or stores. A remote agent reports new ones for a day.",
		Remedy:  "Add columns for them, or list them under `left_out`."},
	HistoryForecast: {Class: Advice,
		Meaning: "At the current rate, history will keep less than its retention.",
		Remedy:  "Raise `history.bytes`, enlarge the disk, or shorten the retention."},
	HistoryIncomplete: {Class: Advice,
		Meaning: "A node lacks part of history, and waits for a copy from another node.",
		Remedy:  "If a node is down, start it or remove it from the cluster."},
	ImportUnfinished: {Class: Advice,
		Meaning: "An import has stored readings, and has not updated the tables yet.",
		Remedy:  "If it was interrupted, repeat `signalbox import`."},
	LateRows: {Class: Advice,
		Meaning: "A table has missed late rows that a repair will add, or that may be harmless, such as repeats.",
		Remedy:  "If they matter and no repair is pending, run the `signalbox refresh` command in the message."},
	Membership: {Class: Advice,
		Meaning: "A change of the cluster's members cannot proceed.",
		Remedy:  "Follow the message. `signalbox cluster status` shows the nodes."},
	MQTTFlood: {Class: Advice,
		Meaning: "Jobs have published very many rows to MQTT.",
		Remedy:  "If subscribers need only live rows, set `mqtt.job_rows: false`."},
	Project: {Class: Advice,
		Meaning: "`signalbox up` has found something in the project's files or in the messages.",
		Remedy:  "Follow the message. Edits take effect without a restart."},
	PublishUnconfirmed: {Class: Advice,
		Meaning: "An MQTT message could not be read back, so the broker's access rules or size limit may have dropped it.",
		Remedy:  "Allow the login to write and read the topic. If it may only write on purpose, ignore this."},
	ReadingsRefused: {Class: Advice,
		Meaning: "Every reading of some devices is rejected.",
		Remedy:  "`$rejected` has the reasons. Correct the devices, their mapping or the stream."},
	ReceiverFailing: {Class: Advice,
		Meaning: "A receiver is unreachable, or its secret is missing. The alert `ReceiverFails` reports that.",
		Remedy:  "Remove the cause in the message, and check with `signalbox receivers test NAME`."},
	RowsRejected: {Class: Advice, Kind: Event,
		Meaning: "A table or rule has rejected some rows.",
		Remedy:  "`$rejected` has the rows. `try_cast` and `try_divide` return NULL instead of failing."},
	SamplesFailed: {Class: Advice, Kind: Event,
		Meaning: "Samples have failed in the SQL on an agent. The alert `AgentConfigFails` reports a lasting failure.",
		Remedy:  "`signalbox agents show NAME` says why. `try_cast` and `try_divide` return NULL instead of failing."},
	SettingPending: {Class: Advice,
		Meaning: "A node is configured with another `max_keys`, `max_agents` or `idle_timeout` than the cluster uses.",
		Remedy:  "Set the same values on all nodes, and restart them one at a time."},
	ScopeAmbiguous: {Class: Advice,
		Meaning: "A value of a scope has two meanings, so its users may see other rows than intended.",
		Remedy:  "Follow the message."},
	SinkAdvice: {Class: Advice,
		Meaning: "A sink has a suggestion about its tables or files.",
		Remedy:  "Follow the message."},
	SinkGap: {Class: Advice,
		Meaning: "A sink lacks results. If an outage caused that, the alert `SinkGap` reports it.",
		Remedy:  "`signalbox sinks` shows what is being resent, and what needs `sync` or `dismiss`."},
	SinkTableUnknown: {Class: Advice,
		Meaning: "The `tables` setting of a sink lists a name that is not a streaming table.",
		Remedy:  "Correct the name, or remove it."},
	SourceAdvice: {Class: Advice,
		Meaning: "A table follows its source, but Signalbox cannot be sure that it has all rows, or the right dates.",
		Remedy:  "Add the setting that the message names to the source in `core.yaml`, and restart the nodes."},
	SourceUnusable: {Class: Advice,
		Meaning: "A follower's settings lack a source that a table polls, or its secret cannot be read.",
		Remedy:  "Give all nodes the same `sources` in `core.yaml`, and restart those that you change."},
	TableNotLoaded: {Class: Advice,
		Meaning: "No poll of a static table's source has succeeded yet.",
		Remedy:  "Wait for the first poll. If it fails, `source_failing` has the cause."},
	TableOutdated: {Class: Advice,
		Meaning: "A table lacks corrections of its plan or its row IDs.",
		Remedy: "Wait for the leader to upgrade it. If the message says that this would lose something, " +
			"`signalbox apply --upgrade` shows the loss and asks for your consent."},
	TableUnexpiring: {Class: Advice,
		Meaning: "The default retention does not apply to a table, so its rows never expire.",
		Remedy:  "Declare its `retention`."},
	TemplateFailing: {Class: Advice,
		Meaning: "A template of a rule or receiver has failed within the last day. The alert was sent nevertheless.",
		Remedy:  "Correct the template in the message, and run `signalbox apply`."},
	TimeZone: {Class: Advice,
		Meaning: "The time zone of the process is unknown.",
		Remedy:  "Set `TZ` to a name such as `Europe/Helsinki`."},
	TokenDisabled: {Class: Advice,
		Meaning: "A declared token is disabled on a node.",
		Remedy:  "Correct its declaration or its secret, and restart the node."},
	ValuesRefused: {Class: Advice,
		Meaning: "Every value that some devices send for a column is refused.",
		Remedy:  "Correct the devices or their mapping. List a sentinel value under `no_value`."},

	AgentUnhealthy: {Class: Advice, HasField: true,
		Meaning: "An agent is offline or not ready. See the alerts `SiteOffline`, `BrokerAway` and `AgentConfigFails`.",
		Remedy:  "`signalbox agents show NAME` has the details."},
	ClockWrong: {Class: Advice, HasField: true,
		Meaning: "A clock is wrong, or was set back. The alert `DeviceClock` reports those of devices.",
		Remedy:  "Synchronize it, for example with NTP."},
	NodeUnhealthy: {Class: Advice, HasField: true,
		Meaning: "A node is unreachable or halted, or its disk, backup or certificate needs attention.",
		Remedy:  "Remove the cause in the message. `signalbox cluster status` shows the nodes."},
	QuerySuspended: {Class: Advice, HasField: true,
		Meaning: "A table or rule is suspended. The alert `QuerySuspended` reports that.",
		Remedy:  "Change it, and run `signalbox apply`."},
	SinkFailing: {Class: Advice, HasField: true,
		Meaning: "Writes to a sink fail, and are retried. The alert `SinkBehind` reports a lasting failure.",
		Remedy:  "Remove the cause in the message. The sink then catches up."},
}
