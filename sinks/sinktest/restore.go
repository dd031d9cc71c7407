package sinktest

import "signalbox/sinks"

// importAfterRestore has a backup at entry 10, rows of a lost entry 50, and a log that goes on at 11.
func importAfterRestore(s *session) {
	importInto(s, "readings", []string{"route"}, 0)
	importInto(s, "former", nil, 100)
}

// importInto creates a table with some device columns: earlier releases knew none, and laid it out differently.
func importInto(s *session, name string, device []string, start uint64) {
	t := loadTable(name)
	t.Key, t.Entity, t.Device, t.AppendOnly = nil, nil, device, true
	s.prepare(t)
	s.reopen()
	t.Device = []string{"route"}
	s.prepare(t)
	write := func(index, time uint64, replaces []sinks.Restore, readings ...byte) {
		var changes []change
		for _, id := range readings {
			changes = append(changes, change{id: id, revision: 1})
		}
		b := batch(t, index, changes...)
		b.Time, b.Replaces = timeOf(start+time), replaces
		for i := range b.IDs {
			b.IDs[i][1] = byte(index) // the same reading gets another id each time
		}
		s.write(index, b)
	}
	restores := []sinks.Restore{{Index: 10, Time: timeOf(start + 60)}}
	write(5, 5, nil, 1)
	write(50, 50, nil, 1, 2, 5, 9) // 2 is another device at that time; 5 and 9 are the same device later
	write(11, 61, nil, 1)
	s.countIs(t, 6)
	write(12, 62, restores, 1, 9)
	s.countIs(t, 6)
	write(13, 63, restores, 2, 5) // these were still there to be replaced
	s.countIs(t, 6)
}
