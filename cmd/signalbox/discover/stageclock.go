package discover

import "time"

// timeChooser decides the event time of drafts, and collects what is uncertain about it.
type timeChooser struct {
	zoneName   string // of this machine
	now        time.Time
	unreadable []string // paths of timestamps that cannot be parsed
	report

	stream      string // that findings are reported for
	assumedZone string // the same for all clocks whose zone is unknown
}

// withTime returns a copy of a draft that has its event time, and lacks the sources used for that.
func (a *timeChooser) withTime(t *table) *table {
	t, a.stream = t.clone(), t.stream
	a.chooseTime(t)
	return t
}

func (a *timeChooser) setting(key, value string) Setting {
	return Setting{a.stream, timeColumn, key, value}
}
