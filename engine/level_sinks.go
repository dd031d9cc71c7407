package engine

// FeatureSinkPolicy replicates the leader's outbox bound and the tables of its sinks, lets a database's backlog join
// its gap, and records the stamps by which a database that has gone back in time is noticed.
const FeatureSinkPolicy Feature = 6
