package feature

// Set says which features are enabled. At and Live are its implementations.
type Set interface {
	Has(Feature) bool
}

// At is the Set of a fixed level: feature.At(level).Has(feature.Jobs).
type At int

// Has implements Set.
func (level At) Has(f Feature) bool { return int(level) >= int(f)/perLevel }

// Live returns a Set that reads *level on each call, because the level rises while queries run. A nil pointer means
// NewestLevel.
func Live(level *int) Set {
	if level == nil {
		return At(NewestLevel)
	}
	return (*At)(level)
}
