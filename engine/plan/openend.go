package plan

// OpenEnds asks a read-only query about the time after each device's last reading, which time-weighted aggregates
// otherwise leave out.
type OpenEnds struct {
	// Until is the current time in µs. The end of a sql.TimeRange applies instead if it is earlier.
	Until int64
	// Extend makes each device's last values hold until that time.
	Extend bool
	// Found is called while the query runs, with the time of each last reading whose state or step would have
	// counted further. It is not called with Extend.
	Found func(at int64)
}

// LastReading names the AnalyticCall that serves OpenEnds. Its arguments are a span's value and a constant end. It is
// true in the last row of a partition that has a value, if that row is before the end.
const LastReading = "$last_reading"

// Previous names an AnalyticCall with the arguments x and value. It gives the x of the last earlier row in which value
// is not NULL. Only queries of stored rows support it.
const Previous = "$previous"
