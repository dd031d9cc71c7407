package engine

const (
	// FeaturePreparedJoins announces a change, so that every node prepares the static sides of its joins beforehand.
	FeaturePreparedJoins Feature = 6
	// FeatureCostlyJoinKeys matches all rows of a static table whose join keys are too costly to compute at once.
	FeatureCostlyJoinKeys Feature = 6
)
