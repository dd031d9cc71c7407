package vocab

import (
	"slices"
	"strings"
)

// Some words come in families: supply and return, relative and absolute. One of them may be in the name of a room.
// Names that differ by the words of one family are aspects of one device. Add your families, a line for each.

// FamiliesOfValues say which of several values it is, wherever they stand.
var FamiliesOfValues = families(`
	in out input output incoming outgoing inbound outbound inflow outflow entering leaving entered exited
	positive negative pos neg plus minus import export imported exported received recv delivered returned sent consumed produced generated bought sold buy sell feedin
	supply return flow exhaust extract fresh waste intake inlet outlet suction discharge vorlauf rucklauf ruecklauf zuluft abluft fortluft aanvoer retour mandata ritorno
	relative absolute rel abs sealevel gauge differential
	active reactive apparent real true magnetic
	raw filtered calibrated compensated corrected smoothed scaled
	actual current target desired reported requested measured calculated nominal rated forecast previous next daily hourly weekly monthly yearly
	sags swells dips surges
	req request resp res response rsp reply ack
	processed consumed defective good rejected scrap
	gross net tare
	roll pitch yaw
	peak offpeak shoulder`)

// FamiliesOfParts do so within a device. Else left and right may be two gates.
var FamiliesOfParts = families(`
	top middle bottom upper lower
	left right front rear fl fr rl rr driver passenger trunk boot bonnet hood frunk tailgate sunroof
	dipped main low high
	solar pv grid mains battery bat load home house inverter inv charger generator
	battery charging climatisation climate fuel engine drivetrain tyres tires adblue oil coolant
	heating cooling dhw hotwater defrost
	compressor condenser evaporator
	cpu gpu ram memory swap disk
	accelerometer gyroscope magnetometer barometer accel gyro mag
	cyan magenta yellow black`)

func families(lines string) (out []map[string]bool) {
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		out = append(out, setOf(line))
	}
	return out
}

// AreAspects reports names of which half or more differ by words of one family. within says that they stand within a
// device.
func AreAspects(names []string, within bool) bool {
	list := FamiliesOfValues
	if within {
		list = slices.Concat(list, FamiliesOfParts)
	}
	if slices.ContainsFunc(names, IsID) {
		return false
	}
	var each [][]string
	common := map[string]int{}
	for _, name := range names {
		words := strings.Split(Snake(Unaccented(name)), "_")
		if slices.ContainsFunc(words, IsThingOrPlace) && len(words) > 1 { // inlet_pump
			words = nil
		}
		each = append(each, words)
		for _, w := range words {
			common[w]++
		}
	}
	return slices.ContainsFunc(list, func(family map[string]bool) bool {
		said := map[string]bool{}
		for _, words := range each {
			own := slices.DeleteFunc(slices.Clone(words), func(w string) bool {
				return common[w] == len(names) || !family[w] && (w == "air" || IsKnownWord(w))
			})
			if len(own) > 0 && !slices.ContainsFunc(own, func(w string) bool { return !family[w] }) {
				said[strings.Join(words, "_")] = true
			}
		}
		return len(said) > 1 && len(said)*2 >= len(names)
	})
}

func IsThingOrPlace(word string) bool {
	return word != "line" && (KindName.MatchString(word) || MachineWord.MatchString(word) || AreaName.MatchString(word))
}
