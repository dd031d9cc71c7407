package alert

// trailLength is how many readings a trail holds.
const trailLength = 4

// trail holds the last readings of a healthy key, without their values. They end the episode of a true reading that
// they have overtaken. The newest reading comes first, and 0 marks an empty place.
//
// Every key has a trail, so it is small. The low bits of an element are the result of the reading. The others are its
// distance in milliseconds from the key's last reading, which is enough for six days.
type trail [trailLength]uint32

const (
	resultBits       = 3
	maxTrailDistance = 1<<(32-resultBits) - 1
)

// advance notes that the key's last reading moves from the time last to the time at.
func (t *trail) advance(last, at int64) {
	step := max(0, at/1000-last/1000)
	for i, x := range t {
		if x == 0 || int64(x>>resultBits)+step > maxTrailDistance {
			t[i] = 0
		} else {
			t[i] += uint32(step) << resultBits
		}
	}
}

// push adds the key's last reading.
func (t *trail) push(cond, resolve tri) {
	*t = trail{uint32(resultOf(&reading{cond: cond, resolve: resolve})), t[0], t[1], t[2]}
}

// size returns the number of readings.
func (t *trail) size() int {
	n := 0
	for n < trailLength && t[n] != 0 {
		n++
	}
	return n
}

// trailTime returns the time of reading i of the key's trail.
func (k *key) trailTime(i int) int64 {
	if distance := int64(k.trail[i] >> resultBits); distance > 0 {
		return (k.Last()/1000 - distance) * 1000
	}
	return k.Last()
}

// trailInputs returns the readings of the key's trail, oldest first.
func (k *key) trailInputs() (list []input) {
	for i := k.trail.size() - 1; i >= 0; i-- {
		e := input{kind: inputReading, at: k.trailTime(i), announced: true}
		is := result(k.trail[i] & (1<<resultBits - 1))
		if is == resultFalse || is == resultFalseResolves {
			e.cond = no
		}
		if is == resultNullResolves || is == resultFalseResolves {
			e.resolve = yes
		}
		list = append(list, e)
	}
	return list
}
