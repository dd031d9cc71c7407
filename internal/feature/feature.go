// Package feature names the changes to replicated formats and output, and the feature level of each.
//
// During a rolling upgrade, nodes of two releases compare their output and read each other's snapshots. A cluster
// therefore runs at the highest level that all its nodes know, and moves to a higher level at a single log entry. To
// change what is emitted or stored, add a Feature at the unreleased level, test for it with Set.Has, and keep the old
// behaviour where it is off.
//
// The package imports nothing, so that every package can use it.
package feature

// The range of feature levels. All but NewestLevel are released and fixed.
const (
	FirstLevel  = 1
	NewestLevel = 10
)

// Feature is one change. Its value encodes its level and its position in the table, and is never stored.
// The zero Feature stands for the behaviour of the first release.
type Feature int

// perLevel is the distance between the values of two levels: a Feature is level*perLevel plus its position in the
// table.
const perLevel = 1 << 10

// Level is the feature level that introduces f.
func (f Feature) Level() int { return max(int(f)/perLevel, FirstLevel) }

// The table of features. docs/formats.md lists their format versions.
const (
	// Level 2, release 0.2.0.

	// MergedBatches merges the small batches of an entry before the queries read them.
	MergedBatches Feature = 2*perLevel + iota
	// Retractions propagates updates and deletions from a table to the tables that read it.
	Retractions
	// NoData changes the alert of a silent device to no data, instead of resolving it.
	NoData
	// Backfill fills a new or edited table from history.
	Backfill
	// DeviceKeys adds the key option of streams, and the commands that address a device by it.
	DeviceKeys
	// ReleasedUploads frees the uploads of a change that has failed.
	ReleasedUploads
	// ClockLeaps distrusts a large forward step of the cluster clock until it has lasted.
	ClockLeaps
	// CrashSuspension suspends the query that crashes a node, instead of skipping the log entry.
	CrashSuspension
	// LeaderURL replicates the leader's external_url.
	LeaderURL
	// StructKeys includes struct keys other than the window in row IDs.
	StructKeys
	// FloatTotals updates floating-point aggregates over updating tables incrementally.
	FloatTotals
	// EmptyTotals emits a total without GROUP BY when no row passes its filter.
	EmptyTotals
	// ReplacedAggregates keeps the state of the other aggregates when an edit replaces one.
	ReplacedAggregates
	// RuleAnalysis checks a rule's types when it is planned, and takes its time from the table in from.
	RuleAnalysis
	// RuleVariants allows rules that differ only in their labels, and adds template functions.
	RuleVariants
	// CountedColumns gives count(* EXCEPT …), and count(t.*) with OVER, the columns that they name.
	CountedColumns
	// SplitIntervals divides the time between two readings among the groups of a time-weighted aggregate.
	SplitIntervals
	// EmptySubqueries makes a correlated scalar subquery NULL where no row matches, whatever it selects.
	EmptySubqueries
	// CompoundKeys emits each column of a compound key, where the first release repeated the first.
	CompoundKeys

	// Level 3, release 0.3.0.

	// DeviceWatermarks tracks how far each agent has advanced (its frontier), so that a backlog revises windows,
	// sessions and joins.
	DeviceWatermarks Feature = 3*perLevel + iota
	// Jobs adds tombstones, imports, and replicated jobs for backfill, refresh and forget.
	Jobs
	// ColumnarHistory compacts history into columnar blocks.
	ColumnarHistory
	// Retention adds the retention option of streams and tables.
	Retention
	// Fleet adds agent reports, parking, central configuration and on-board alerts.
	Fleet
	// Archive replicates the archive's cursors.
	Archive
	// TableCursors replicates a sink's cursor per table while a table is held back.
	TableCursors
	// SmallUploads allows more concurrent uploads if they are small.
	SmallUploads
	// DeviceColumns records which columns of a streaming table identify the device.
	DeviceColumns
	// StreamAnalytics adds top rows per key, ema and count(DISTINCT) on streams.
	StreamAnalytics
	// RestoreInvariance makes the order of rows and the cost of aggregates independent of restores.
	RestoreInvariance
	// ViewEdits keeps the count of evicted rows through an edit, and restarts a table that becomes a view.
	ViewEdits

	// Level 4, release 0.4.0.

	// RevisedReaders makes the readers of a table that gained its lateness at level 3 apply its revisions.
	RevisedReaders Feature = 4*perLevel + iota
	// OptionalHealthColumns resolves a column name to a joined table before a column that $health has gained.
	OptionalHealthColumns
	// StoredResults keeps the past of renamed and converted columns, applies retention to every table with an
	// event time, and adds the compress_after option.
	StoredResults
	// SharedDeviceKey finds the device columns of a table over streams whose keys include one another.
	SharedDeviceKey
	// ArchiveStatus records the archive's last write and restores, and marks imports that come from it.
	ArchiveStatus
	// BoundedWaiting leaves agents that lag, or may not write a stream, out of its watermark, and says why.
	BoundedWaiting
	// StuckClocks lets readings that keep repeating an old timestamp change alerts.
	StuckClocks
	// Parking parks agents without a sign-off: by command, or by the parked_when option of a stream.
	Parking
	// DeviceFinality lets a row per device become final according to that device's agents alone, and limits the rate at
	// which other rows are emitted again as final.
	DeviceFinality
	// ChainedWatermarks passes watermarks through tables of sessions and joins.
	ChainedWatermarks
	// IncrementalUpdates limits the work on closed windows, views and rules to the rows that changed.
	IncrementalUpdates
	// LaggingDeltas stores changes to the set of lagging agents in history, instead of the whole set.
	LaggingDeltas
	// RestoreAsOutage treats resent batches as backlog, and lets agents keep versions that a backup lacks.
	RestoreAsOutage
	// AgentFacts records when each agent's certificate expires, and how many of its times are estimates.
	AgentFacts
	// RecomputeJobs gives jobs phases from the start of computing, limits them to what they affect, and adds
	// tombstones with a time range. Tables record since when their queries apply.
	RecomputeJobs
	// AlertEpisodes describes an alert by the readings that met its condition, and records whole episodes.
	// Rules see every version of a latest value and skip downtime, and agents get only the static columns they read.
	AlertEpisodes
	// PeriodKeys closes the groups of new tables only by calendar fields that follow no missing one.
	PeriodKeys

	// Level 5, release 0.5.0.

	// UnconfirmedAlerts keeps the silence of a device from pausing or resetting the "for" duration of an alert. It also
	// adds the rule key "offline", and records which agents park when they stop.
	UnconfirmedAlerts Feature = 5*perLevel + iota
	// AlertDeviceTime runs the timers of an alert by the clock of its device, and evaluates readings that are out of
	// order by seconds. A repeated timestamp counts as a new reading only if its values have changed.
	AlertDeviceTime
	// WholeRows shows rules on latest values whole messages, and makes rules on append-mode windows wait for
	// agents that are advancing.
	WholeRows
	// UntimedRules gives the rows of a table without an event time the time at which a rule sees them.
	UntimedRules

	// JoinIndexes indexes joins by distance, polygon or range, and charges them only for the candidates.
	JoinIndexes
	// RecursiveUnion lets tables and rules have recursive queries with UNION.
	RecursiveUnion
	// DelayedAgents makes tables that cannot take late readings wait for a lagging agent that advances.
	DelayedAgents
	// ColumnEditsKeepPast lets import and forget reach the rows from before a column was added or removed.
	ColumnEditsKeepPast
	// QueryHealth adds suspended queries and the leader's load to $health.
	QueryHealth
	// TombstoneTimes records when a device was forgotten, so that sinks find its rows from before a restore.
	TombstoneTimes
	// SinkGaps records the rows that a sink has missed, and how far they are resent.
	SinkGaps
	// ArchiveCluster makes the names of archive files differ between clusters.
	ArchiveCluster
	// Repairs adds the late_data option with its jobs, recomputes the partitions of OVER that history covers, and
	// remembers retired devices.
	Repairs
	// MovedRows gives rows new ids when an edit changes their time expression.
	MovedRows
	// DroppedTables clears compress_after in the definition of a dropped table.
	DroppedTables

	// Level 6, release 0.6.0.

	// CompletedReadings lets an import add values to stored readings.
	CompletedReadings Feature = 6*perLevel + iota
	// PlainChannels lets a second value with the same timestamp begin a new message, even in a column without a FILTER.
	PlainChannels
	// RepeatTexts lets a repeated timestamp update the value, labels and annotations of an active alert.
	RepeatTexts
	// NewestRow lets the newest row of a key decide its alert, however late it arrives. It also gives a row of an open
	// period the time of its reading, and adds the rule key max_age.
	NewestRow
	// NewSeverities lets a flapping alert report a severity that it has not reported yet.
	NewSeverities
	// RenamedRules keeps the alerts of a rule that is only renamed.
	RenamedRules
	// LaterSilences lets a silence start in the future.
	LaterSilences
	// HealthDowntime excludes the core's downtime from the "for" duration of rules on $health.
	HealthDowntime
	// Escalation adds the key "after" to receivers.
	Escalation
	// FarBehindAgents lets tables with allowed_lateness advance past an agent with "clock: keep" that trails by two
	// minutes or more, while they stay revisable for it. Such an agent is not reported if it trails by less.
	FarBehindAgents
	// PreparedJoins announces a change, so that every node prepares the static sides of its joins beforehand.
	PreparedJoins
	// CostlyJoinKeys matches all rows of a static table whose join keys are too costly to compute at once.
	CostlyJoinKeys
	// MissedUpdates reports and repairs the late rows of all updating tables, unless they would have expired.
	MissedUpdates
	// Lookbacks records where each partition of an OVER begins, and recomputes those without state_ttl.
	Lookbacks
	// StoredInputs lets a job correct a table from the stored rows of the table that it reads.
	StoredInputs
	// TimeEdits records which stored rows have their time by an earlier expression.
	TimeEdits
	// SettledUpdates keeps the older rows of a table in update mode when it runs again over a revised input.
	SettledUpdates
	// SinkPolicy replicates the leader's outbox bound and the tables of its sinks, lets a database's backlog join
	// its gap, and records the stamps by which a database that has gone back in time is noticed.
	SinkPolicy
	// TrustedCAs replicates which CAs each agent trusts.
	TrustedCAs
	// Reduce adds the key "reduce" to agent configs, and lets watermarks and rules allow for the time that an agent's
	// SQL holds rows back.
	Reduce
	// Scopes adds scopes, and the filters of dashboards.
	Scopes

	// Level 7, release 0.7.0.

	// AlertCutoffs keeps late rows from before a key was watched, closed or retired from starting an alert.
	AlertCutoffs Feature = 7*perLevel + iota
	// PanelTypes adds chart types, variables, calendar ranges and the other keys that page.Template lacks.
	PanelTypes
	// RepeatedMessages takes the severity of a repeated message from its last row.
	RepeatedMessages
	// ChannelAttributes keeps a message whole whose channels differ in a column without a FILTER.
	ChannelAttributes
	// AnnouncedCompletions lets an import complete readings that the archive has begun to write.
	AnnouncedCompletions
	// JobMarks stores with the rows in the outbox whether a job has produced them.
	JobMarks
	// Destinations adds the table options that name the user's own Cassandra table or topic.
	Destinations
	// ReceiverPayloads adds mqtt:// receivers, and the receiver keys payload and headers.
	ReceiverPayloads
	// Conditions adds the system table $conditions and the built-in alerts that read it.
	Conditions
	// LateSamples adds the key "late" to the reduce setting.
	LateSamples
	// BoundedHolds lets watermarks wait only for the hold that follows from the text of an agent's SQL.
	BoundedHolds

	// Level 8, release 0.8.0.

	// PassingValues lets rules see a value in a column without a FILTER, such as a fault, that comes and goes within
	// one message.
	PassingValues Feature = 8*perLevel + iota
	// VaryingDelays lets the delay of a device whose clock is hours behind vary by more than half a minute.
	VaryingDelays
	// HeldRowRepairs repairs the tables that have missed a row which an agent's SQL held for longer than they waited.
	HeldRowRepairs
	// StoredDefinitions keeps a fingerprint of each table's definition in the databases.
	StoredDefinitions
	// LoggedLimits keeps the node settings that decide results, such as max_keys, in the log.
	LoggedLimits
	// FurtherDevices repeats a built-in alert when a device joins it, and lets retire take a name from a condition.
	FurtherDevices
	// LeftOutWindows no longer counts the rows of windows that began before their table as missed.
	LeftOutWindows
	// OwnedRows adds the table options write_from, cassandra_nulls and cassandra_ttl, and the comparison of an
	// edit's rows for a cassandra_table.
	OwnedRows
	// PanelLayout adds the panel keys width, decimals, si_prefix and extend_last, and range: page for figures.
	PanelLayout
	// BoundedTemplates limits the steps and the memory of a template, and adds toJson, .MinValue and .MaxValue.
	BoundedTemplates
	// Checksums adds the function crc, and names the costliest expression of a suspended query.
	Checksums
	// LastTies adds the table option "ties".
	LastTies
	// TopicLevels adds {name...} to mqtt_topic.
	TopicLevels
	// CommandAge adds the table option mqtt_max_age.
	CommandAge
	// UnsentCommands keeps a list of the MQTT topics whose newest payload was not published.
	UnsentCommands
	// BrokerLogins adds client certificates, ALPN, WebSocket and a client ID to the URL of an MQTT receiver.
	BrokerLogins
	// EvictedViews reports a new total over a view that has evicted rows, instead of treating the view as empty.
	EvictedViews
	// RowChanges adds the options of static tables, and changes of their rows by a source or by people.
	RowChanges

	// Level 9, release 0.9.0.

	// DistinctRowIDs gives different IDs to the rows of different branches of a union, and of nested expansions.
	// Like NullJoinKeys, it follows ddl.Relation.IDLevel.
	DistinctRowIDs Feature = 9*perLevel + iota
	// ColumnBounds gives each time column of a query its own lower bound.
	ColumnBounds
	// NullJoinKeys lets NULL keys match nothing in a FULL JOIN of streams.
	NullJoinKeys
	// TotalsOfEmptyTables emits a total without GROUP BY over a table that has never had a row.
	TotalsOfEmptyTables
	// RecomputedAggregates recomputes the windows that have not ended when an edit replaces an aggregate.
	RecomputedAggregates
	// OrderedLookAhead makes lead and FOLLOWING order rows of one time by the further keys of ORDER BY.
	OrderedLookAhead
	// WholeSlidingWindows emits no sliding window that began before its query, and so lacks readings.
	WholeSlidingWindows
	// RerunUnions keeps the rows that a branch of a union only passes on, when a revision makes the query run again.
	RerunUnions
	// PromptNullKeys emits the rows with a NULL key of an outer join at once, if devices have watermarks of their own.
	PromptNullKeys
	// RerunSessions runs sessions over a table again when a row behind the watermark may extend one that has closed.
	RerunSessions
	// RevisableStoredRows lets a total that is backfilled from stored rows replace one of them when it is revised.
	RevisableStoredRows
	// JoinedRows lets a rule judge the rows that a join makes of one reading together.
	JoinedRows
	// JoinedResults lets a change of a joined table affect only the alerts whose result it changes.
	JoinedResults
	// SilenceValues evaluates a value with now() when absent_for fires.
	SilenceValues
	// KnownKeys lets a new rule with absent_for expect the keys in history, and adds the rule key include_overdue.
	KnownKeys
	// TableKinds adds the options table_kind, time_column and end_column.
	TableKinds
	// Endpoints adds the table options that send rows to an HTTP endpoint.
	Endpoints
	// PanelExtras adds the dashboard keys legend, link and hide, and color and size for map layers.
	PanelExtras
	// PollNotes records what polls have established about a source (keyed.Notes), and which columns they have added. An
	// edit of a polled table may come with the rows of a poll.
	PollNotes
	// CurrentRows adds refresh --current-rows.
	CurrentRows
	// ChangeSizes records in each block of history how many bytes the changes of each table take.
	ChangeSizes
	// Functions adds CREATE FUNCTION, and keeps the text of tables and rules as it was before calls were expanded.
	Functions
	// LambdaSubqueries gives a subquery in a lambda its own value, and refuses one that uses the lambda's variable.
	LambdaSubqueries
	// LateAllClears keeps a backlog from reopening an episode that was ended by a reading from before a no-data period.
	LateAllClears
	// BatchesInFlight lets the episodes of an outage begin with the live batch that the outage has held up.
	BatchesInFlight
	// SpanTimes lets each time-weighted aggregate of a SELECT use its own time argument, where the last one's applied to all.
	SpanTimes
	// FormatOptions tells calls of to_csv, from_csv, to_json and from_json apart that differ only in their options.
	FormatOptions
	// CorrectedFunctions corrects overlay of binaries, sentences at line breaks, \P{…} within a character class,
	// unquoted letters beyond ASCII in date-time patterns, and dates and timestamps that from_json cannot read.
	CorrectedFunctions
	// FrameEdits counts an edit between the running frame of OVER and the whole partition as a change, and likewise
	// one of a DECIMAL offset of RANGE.
	FrameEdits
	// QualifiedExcept makes * EXCEPT honour the table of a column, and refuses a struct field that it cannot leave out.
	QualifiedExcept
	// FarFrames keeps the end of a ROWS frame from overflowing if its offset is close to the largest BIGINT.
	FarFrames

	// Level 10, unreleased.

	// ForgottenAlerts lets forget find a device's alerts by every label that copies its key, also in former rules, and
	// erase them from the outbox.
	ForgottenAlerts Feature = 10*perLevel + iota
	// StateSections stores the operator state of a table with its length, so that it can be skipped without the plan.
	StateSections
	// CorrectedRules plans rules with the corrections that only tables had.
	CorrectedRules
	// TableUpgrades plans all tables again when the level rises. Those whose plan or row IDs differ are outdated, and
	// a change can upgrade them with or without a backfill.
	TableUpgrades
	// EndpointCorrections marks the rows of jobs that an endpoint gets, and adds the job step OpRevisions.
	EndpointCorrections
	// LastingPeriods exempts the rows for a day or longer from the default retention.
	LastingPeriods
	// DeclaredCommands counts an edit that only adds mqtt_late 'false' or endpoint_late 'false' as a change.
	DeclaredCommands
	// SeparateSeries lets time-weighted aggregates tell the series of a device apart as they do in ad hoc queries.
	SeparateSeries
	// ClockedJoins evaluates the static side of a join again for each log entry if it reads now().
	ClockedJoins
	// ImpliedWatermarks gives a WATERMARK to a table that groups by periods and has none.
	ImpliedWatermarks
	// PausedPartitions starts a partition of OVER again after a pause of state_ttl in its readings, and not after an outage.
	PausedPartitions
	// LateFeeds reports no lag for an agent that advances under two minutes behind, even without clock: keep.
	LateFeeds
	// DefaultRepairs repairs every table that has missed late readings, unless its rows are declared closed.
	DefaultRepairs
	// AddedAggregates recomputes the groups that have not ended when an edit adds an aggregate.
	AddedAggregates
	// SealedWindows keeps forgotten windows closed when an edit raises allowed_lateness.
	SealedWindows
	// AlertReplays corrects an alert after late readings by running its state machine over the key's readings again.
	AlertReplays
	// AlertSources lets a rule follow the rows of its table: their retraction, their filter and the end of their window.
	AlertSources
	// AlertDefaults judges a rule without by per device, and turns notify_late and include_overdue on by default.
	AlertDefaults
	// ControlledThings adds the option controls, by which tables that share a topic say whether they command the same thing.
	ControlledThings
	// LinePositions adds geo_line_locate and geo_line_distance.
	LinePositions
	// Folds adds fold.
	Folds
	// NearestJoins adds NEAREST … BY, and evaluates the condition of any join in parts if its values are large.
	NearestJoins
	// ChargedReads charges a recomputed query for all rows that its operators read.
	ChargedReads
	// Views adds CREATE VIEW.
	Views
	// FunctionsAnywhere allows a lookup by a sub-query beside aggregates, in ORDER BY and in ON, and a parameter where a
	// constant is needed. It refuses a call whose argument cannot be converted, or would have its fields swapped.
	FunctionsAnywhere
	// MergedFrames computes long moving frames of OVER from partial aggregates, which round differently and cost less.
	MergedFrames
	// ColumnarResults stores all tables of results.db in columns, and keeps plain rows only as a copy on request.
	ColumnarResults
	// RetiredInBackfills keeps a retired device out of the tables that a backfill recomputes, as other jobs do.
	RetiredInBackfills
	// IDLabels lets silences and other actions select alerts by a label named id, which the ID of the alert used to hide.
	IDLabels
)
