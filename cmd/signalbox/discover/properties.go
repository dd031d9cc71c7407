package discover

import (
	"slices"
	"strings"
)

// People call a device after a place, a thing or a person. A program calls a value after a property, and puts that word last:
// fan_speed, trunkOpen. One such name may still be a device; several different ones side by side are the values of one.

// propertyWords are what a device has or is, besides quantityWords. Add yours, unless a room or a machine is called so.
var propertyWords = setOf(`
	acceleration accuracy age amount angle aqi azimuth bandwidth bitrate bytes cadence calories cap capacity concentration consumption cop cost count cpu cycle
	delay demand density deviation dewpoint direction dose duration efficiency elevation factor force fraction gain generation gravity hysteresis
	impedance intensity interval irradiance irradiation jitter latency length level limit loss luminosity mass mem memory mileage modulation offset packets percent percentage
	position precipitation price progress pulse quantity rainfall rate ratio resistance runtime saturation score setpoint signal size soh strength summation people
	threshold throughput time timeout trend usage utilization velocity visibility width windchill seconds minutes hours days starts
	action activity condition date description fault flag mode preset reason state status trouble version warning error
	active alive armed available away busy charging closed connected detected disabled discharging enabled failed idle locked moving muted occupied offline online
	open opened paused playing plugged present reachable ready remaining running stopped triggered`)

// programWords are kinds of messages, and levels beside devices on which a program speaks of itself or of all of them.
var programWords = setOf(`
	alert attribute command config configuration connect control diagnostic diag disconnect event heartbeat history info metric notification notify
	parameter property reading realtime report setting state statistic stats status summary telemetry
	bridge all total sum system service daemon global broadcast`)

// whichWords say which of several values of one device it is.
var whichWords = setOf(`ac dc input output in out import imported export exported del delivered ret returned consumed produced charge discharge charged discharged
	forward reverse backward fw bw entering leaving rx tx sent received upload download wired wireless heat cool int ext actual target min minimum max maximum avg average mean peak total sum
	today yesterday hourly daily weekly monthly yearly hour day week month year lifetime now last used free`)

// propertyEnd is the same for languages that write no blank between the words.
var propertyEnd = lazy(`(温度|湿度|压力|液位|水位|流量|频率|电压|电流|功率|电量|电能|转速|速度|浓度|重量|产量|状态|运行|故障|报警|圧力|電圧|電流|電力|状態|` +
	`temperatur|feuchte|druck|leistung|spannung|drehzahl|verbrauch|ertrag|zustand|stunden|menge|dauer|sollwert|istwert)$`)

func setOf(list string) map[string]bool {
	out := map[string]bool{}
	for word := range strings.FieldsSeq(list) {
		out[word] = true
	}
	return out
}

// propertyOf is the end of a name from the word on that says a property, "" = it says none.
func propertyOf(name string) string {
	list := strings.FieldsFunc(snake(name), func(r rune) bool { return r == '_' })
	end := ""
	for i, word := range slices.Backward(list) {
		stem := strings.TrimRight(word, "0123456789")
		switch {
		case ofThing.MatchString(stem), stem == "duty", parts.MatchString(name): // a battery, a pump on duty or an input may be the device
			return ""
		case propertyWords[stem], propertyWords[strings.TrimSuffix(stem, "s")], quantityWord.MatchString(word):
			return stem + end
		case propertyEnd.MatchString(stem):
			return propertyEnd.FindStringSubmatch(stem)[0] + end
		case whichWords[word]: // ac1 is a machine
			end = stem + end
		case stem != "" && (i == 0 || stem != "sensor" && (len(stem) < 2 || !isUnitText(stem))):
			return ""
		}
	}
	return end
}

// areProperties reports names of which most say a property, and not all the same one: bath_open and hall_open are two windows.
func areProperties(names []string) bool {
	seen, n := map[string]bool{}, 0
	for _, name := range names {
		if said := propertyOf(name); said != "" {
			seen[said], n = true, n+1
		}
	}
	return len(seen) > 1 && n*2 > len(names)
}
