package wire

import (
	"time"

	"signalbox/engine/column/text"
)

// MaxClocks bounds how many wrong clocks an agent reports.
const MaxClocks = 100

// Clocks lists the devices whose clocks an agent has found to be wrong, and whose times it corrects. The core stores
// the list for the agent, and returns it in Welcome.
type Clocks []Clock

// Clock is the offset of one device's clock.
type Clock struct {
	Device string
	Ahead  int64 // ns; negative if the clock is behind
}

// String formats the clock for users, as in "freezer/7 is 1h0m0s ahead".
func (c Clock) String() string { return text.Visible(c.Device) + " is " + Offset(c.Ahead) }

// Offset formats an offset in ns for users, as in "1h0m0s ahead".
func Offset(ahead int64) string {
	if ahead < 0 {
		return time.Duration(-ahead).String() + " behind"
	}
	return time.Duration(ahead).String() + " ahead"
}

// Fields implements Record.
func (c *Clocks) Fields(f *Fields) {
	List(f, (*[]Clock)(c), MaxClocks, "clocks", func(x *Clock) {
		f.Text(&x.Device, MaxNameBytes, "device")
		f.Int(&x.Ahead)
	})
}
