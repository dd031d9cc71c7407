package alert

// updateSilentValue evaluates a value that uses now(), such as the length of the silence, when absent_for fires.
func (a instance) updateSilentValue() {
	r := a.rule
	last := r.lastReadings.of(a.k)
	if r.timing.Absent == 0 || len(last) == 0 {
		return
	}
	rows := r.set.env.Reread(r.position, last)
	if rows == nil || rows.Len == 0 {
		return
	}

	v := r.columns(rows)
	for i := range rows.Len {
		if r.lookup(&v, i) == a.k {
			tx := a.texts()
			tx.value = v.value.textOr(tx.value, i)
			tx.latest = ""
		}
	}
}
