package engine

// FeatureFarBehindAgents lets tables with allowed_lateness pass a clock: keep agent that trails by two minutes or
// more, and stay revisable for it. One that trails by less is no longer reported.
const FeatureFarBehindAgents Feature = 6
