package civil

// A device or a reference table may give Unix times from OldestUnix to before NewestUnix, in seconds. A clock that was
// never set shows 1970, 1980, 2000 or 2004.
const (
	OldestUnix = 1_420_070_400 // 2015-01-01
	NewestUnix = 4_102_444_800 // 2100-01-01
)

// UnixUnit tells from the magnitude of a Unix time whether it counts seconds, milliseconds, microseconds or
// nanoseconds, and returns how many of them make a second. It is right for all times from May 1970 to the year 2286.
func UnixUnit(n int64) (perSecond int64) {
	const tooManySeconds = 1e10

	perSecond = 1
	for n/perSecond >= tooManySeconds {
		perSecond *= 1000
	}
	return perSecond
}
