package discover

import (
	"cmp"
	"slices"
	"strings"
)

// What a column is called says where to look for a key first.

// rank is how much the name of a column says that it tells devices apart.
type rank int

const (
	noKey    rank = iota
	device        // a key as soon as it differs
	place         // a part of a device: a key when it goes to and fro
	kind          // what is measured: a key when it ends contradictions
	anyName       // the same, and a person is asked
	counted       // the place in a list, when nothing else tells its elements apart
	built         // what never changes on a device: a key when its number does not tell devices apart
	unlikely      // it is called as a value is: a key when it goes to and fro and nothing else ends contradictions
)

var (
	// deviceWord are names of devices and their numbers.
	deviceWord = lazy(`(^|_)((device|sensor|node|meter|chip|esp\d+)?id|idx|eid|sid|vid|id_?str(ing)?|uid|uuid|eui|d?mac|mac_?addr(ess)?|serial(_?(no|num|number))?|mac_(wifi|ble|eth|lan)|sn|imei|mmsi|device(_?name)?|dev|sensor(_?name)?|node|tag|friendly_?name|name|vehicle|veh|host(name)?|meter|vin|asset|thing|probe|` +
		`station|machine|appliance|board|` + words(devicesAbroad) + `|bike|scooter|bus|tram|train|pump|tank|inverter|charger|freezer|fridge|truck|car|ship|lift|elevator|unit_?id|add?r|address|variable|bay|plate|epc|identity|identifier)(_?(no|nr|ref|numb?|number|nummer))?$|设备(编号|号|名称)?$`)
	// deviceKey are names of devices that end as those of other things do.
	deviceKey = lazy(`(^|_)(device|dev|sensor|node|asset|machine|meter)_?(token|key|code|num|number|label)$`)
	// phoneWord are names of numbers that somebody dials.
	phoneWord = lazy(`(^|_)(calle[rde]+|msisdn|tel)(_|$)`)
	// sender are names of who sent a message: the device, or a program on it.
	sender = lazy(`^(src|source|from|from_value|sender|origin|dst)$`)
	// placeWord are names of parts of a device, and of places.
	placeWord = lazy(`(^|_)(channel|gpio|pin|chan|chn?|port|line|phase|zone|room|row|location|slot|socket|slave|input|output|circuit|string|module|pack|cell|compartment|loop|building|site|hall|garage|store|shop|farm|outlet|relay|index|instance|endpoint|partition)(_?(id|no|nr|number|name))?$`)
	// kindWord are names of what is measured.
	kindWord = lazy(`(^|_)(type|kind|topic|path|param(eter)?|metric|quantity|measurand|measurement|key|label|code|obis|data_?tag|field|prop|property|datapoint|characteristic|attribute|signal|register)(_?(id|name))?$`)
	// aroundWord are things that pass on what others measure.
	aroundWord = lazy(`(^|_)(gateway|gw|hub|bridge|receiver|reader|server|controller|parent|ap|host|hostname)(_?(id|eui|mac|name))?$`)
	// machineWord are things that may be the device, or a part of it with a state: boiler b7, fan step1.
	machineWord = lazy(`(^|_)(boiler|oven|press|turbine|compressor|valve|motor|engine|robot|crane|cabin|gate|lamp|light|camera|printer|fan|chiller|reactor|mixer|silo|well|hive|mower|drone|scooter|bike|wagon|coach|container|trailer|rack|cabinet)(_name)?$`)
	// messageKind are names of what a message is about, when it is a word: TEMP, HUMID.
	messageKind = lazy(`^(app|application|message|msg|event|record|packet|frame|report|data)(_?(id|type|name|kind))$`)
	// ofSender are numbers of a message, or of who sent it.
	ofSender = lazy(`^(message|msg|packet|frame|record|report)_id$`)
	// builtWord are names of what a device was built as.
	builtWord = lazy(`(^|_)(model|manufacturer|vendor|brand)(_?(id|name))?$`)
	// personWord are people, who use a device or are measured by it.
	personWord = lazy(`^(user|driver|person|rider|patient|customer|card)(_?(id|name))?$`)
	// withUnit are texts that begin with a measurement: 52% weak.
	withUnit = lazy(`^[+-]?\d+([.,]\d+)?( ?[%°]| \pL+ ?\()`)
	// withFraction are measurements with a sign before or behind them, or with the checksum of their line: *26.5, 0*4F.
	withFraction = lazy(`^[^\pL\d]{1,2}\d+\.\d+$|^\d+\.\d+[^\pL\d]{1,2}$|\*[[:xdigit:]]{2}$`)
	// howManyOf are counts, amounts and running times: num_veh.
	howManyOf = lazy(`^(num|nb|no_of|number_of|total|count|lowest|highest)_|(^|_)(amount|price|repeats|consumption|production|hours)$|^seconds?$|(^|_)(timer|elapsed)(_|$)`)
	// ofQuality are measurements that are called as places in a list are.
	ofQuality = lazy(`(iaq|aqi?|quality|uv|heat|voc|nox|comfort|thsw?|fire|pollen)_index$`)
	// laterPlace are places of a list within a message, behind those where a device may say who it is.
	laterPlace = lazy(`\w\[([2-9]|\d\d+)\]$`)
	// point are two or three numbers in a text.
	point = lazy(`^-?\d+(, ?-?\d+){1,2}$`)
	// ofRequest are names of one request.
	ofRequest = lazy(`^(req|request|msg|trace)_(code|key)$`)
	// ofCourse are names of how far something has come. The phases of the mains have short names.
	ofCourse = lazy(`^((life_?cycle|cycle|process|program|wash|charge)_)?phase$`)
	// answers are states, and no names of devices.
	answers = lazy(`(?i)^(on|off|yes|no?|y|true|false)$`)
	// passing are names that change while the device stays.
	passing = lazy(`(^|_)(user|actor|action|command|species|scientific|common|clip|image|req|driver|card|order|job|trip|journey|session|event|message|msg|request|batch|recipe|product|program|version|firmware|correlation|trace|transaction|track|packet|frame|record|block|application|app|tenant|profile|schema|` +
		`revision|rev|seq|seqno|sequence|counter|cnt|fcnt|num|offset|reason|error|fault|alarm|\w*state|\w*status|messages|text|mode|level|quality|unit|units|uom|unit_of_measurement|client|session|ssid|bssid|ip|dr|token|file|sign|signature|hash|hmac|digest|crc|fcs|checksum|nonce|gender|sex)(_?(u?ids?|identifier|no|nr|num|number|count|name|display|text|desc|description|str|string))?$|(^|_)object(_?(u?id|count|name))?$`)
)

// rankOf judges a column by its name and by what it holds.
func rankOf(c *col) rank {
	name := strings.TrimSuffix(strings.Replace(snake(c.Name), "time_2", "time", 1), "_value") // in_value
	distinct := c.v.distinct
	switch {
	case strings.HasPrefix(c.From, "index("):
		return counted
	case c.When != nil || c.topic || c.text || c.apart || c.scaled || c.Else != "" || c.From == "$" || c.From == "$.value" && c.Type != "STRING" || (c.From == "@" || strings.HasSuffix(c.From, "[@]")) && c.Type != "STRING" || oneValue.MatchString(name) || name == "raw" || c.Type == "BOOLEAN" || c.Type == "TIMESTAMP" || len(distinct) == 0 || timeNames.MatchString(strings.TrimSuffix(name, "_raw")) || c.v.ofMessages(), len(distinct) > 1 && opposites(distinct[0], distinct[1]):
		return noKey
	case fullTime.MatchString(distinct[0]) && strings.Contains(distinct[0], ":"), c.v.beginsWithTime(), clockOnly.MatchString(distinct[0]) && strings.Count(distinct[0], ":") == 2 && !idWord.MatchString(name), strings.HasSuffix(name, "data") && len(distinct[0]) > 12:
		return noKey
	case c.Type != "STRING" && (!c.v.whole || c.v.lo < 0), c.v.quoted == c.v.n && !c.v.whole && c.v.lo != c.v.hi && !slices.ContainsFunc(distinct, isHardID) && len(distinct)*2 > c.v.n, !slices.ContainsFunc(distinct, func(v string) bool { return !answers.MatchString(v) }):
		return noKey
	case !slices.ContainsFunc(distinct, func(v string) bool { return !withUnit.MatchString(v) && !withFraction.MatchString(v) }), len(distinct) > 2 && c.v.areShown():
		return noKey
	case laterPlace.MatchString(c.From) && c.v.words == 0 && c.v.quoted == 0, ofQuality.MatchString(name), point.MatchString(distinct[0]), howManyOf.MatchString(name) && c.v.words == 0, ofRequest.MatchString(name), c.isSwitch(), c.isSensorValue(), former.MatchString(c.From):
		return noKey
	case strings.HasSuffix(name, "_idx") && !deviceWord.MatchString(strings.TrimSuffix(name, "_idx")), name == "number" && c.Type != "STRING":
		return place
	case name == "rom" && isHardID(distinct[0]): // of 1-Wire
		return device
	case builtWord.MatchString(name):
		return built
	case messageKind.MatchString(name) && c.Type == "STRING" && !slices.ContainsFunc(distinct, isID):
		return kind
	case strings.HasPrefix(name, "signal") && !idWord.MatchString(name) && c.v.words == 0, placeWord.MatchString(name) && !idWord.MatchString(name) && c.v.words == 0 && (c.v.lo > 1e6 || c.v.lo > maxColumns && strings.HasSuffix(name, "put")): // of a radio, or power
		return noKey
	case kindWord.MatchString(name) && !deviceKey.MatchString(name):
		return kind
	case namesUnits(name, distinct):
		return device
	case unitName.MatchString(name) && c.v.areUnits():
		return noKey
	case name == "unit" && len(distinct) > 1 && c.v.words == c.v.n && !slices.ContainsFunc(distinct, mayBeUnit):
		return anyName
	case ofCourse.MatchString(name) && c.v.words == 0 && c.v.lo == 0 && c.v.hi > 3, ofCourse.MatchString(name) && c.v.words > 0 && (name != "phase" || !slices.ContainsFunc(distinct, func(v string) bool { return len(v) < 4 || isID(v) })):
		return noKey
	case personWord.MatchString(name), c.Type == "STRING" && len(distinct) > 1 && c.v.areIDs() && len(name) < 3 && !deviceWord.MatchString(name):
		return anyName
	case countWord.MatchString(name) && c.Type == "STRING" && c.v.words > 0 && c.v.words == c.v.n-c.v.nulls: // what counts, not how many
		return anyName
	case ofSender.MatchString(name) && c.v.n-c.v.nulls >= 2*len(distinct): // it comes again: Message: {ID: 4711}
		return device
	case deviceKey.MatchString(name):
		return device
	case sender.MatchString(name), c.piece() && c.Type == "STRING" && !deviceWord.MatchString(name) && !unitName.MatchString(name): // it is called as its text is
		return anyName
	case passing.MatchString(strings.TrimSuffix(name, "_2")) && !strings.HasSuffix(name, "state_id"):
		return noKey
	case placeWord.MatchString(name) && !strings.HasPrefix(name, "id_"):
		return place
	case deviceWord.MatchString(name), c.key, endsInID(name):
		return device
	case c.tag:
		return kind
	case c.Type == "STRING" && len(distinct) > 1 && c.v.areIDs(): // whatever its name is
		return anyName
	case things.MatchString(name) && len(distinct) > 1 && (c.Type == "STRING" && c.v.words == c.v.n-c.v.nulls || c.v.whole && c.v.lo > 0 && c.v.quoted == c.v.n): // door: north, door: "2"
		return place
	case isWord(name) && c.Type != "STRING" && !hasMeasurement(name) && !measures.MatchString(name):
		return unlikely
	case len(name) > 2 && isWord(name) && !ownPlace.MatchString(c.From), besides.MatchString(name), technical.MatchString(name), noLimit.MatchString(name), slices.ContainsFunc(important, func(w lazyRegexp) bool { return w.MatchString(name) }):
		return noKey
	case c.Type != "STRING" && measures.MatchString(firstWord(name)) && quantityOf(name) != "" && !idWord.MatchString(name): // speed_kmph
		return noKey
	case c.Type == "STRING" && c.v.words < max(1, c.v.n-c.v.nulls-c.v.unknown) && !c.v.names:
		return noKey
	}
	return anyName
}

// areShown reports texts most of which are measurements as a display has them: 35.2°C.
func (s *values) areShown() bool {
	n := 0
	for _, text := range s.distinct {
		if _, unit, _, ok := measured(text); ok && unit != "" && strings.ContainsAny(text, ".,") {
			n++
		}
	}
	return n*2 > len(s.distinct)
}

// gluedID are names of ids in one word: kerbsideid, objectno.
var gluedID = lazy(`(^|_)\pL{3,}([^aeiou]id|eid|uid|[^aeiou]no)$`)

// likeID are other words that end so.
var likeID = lazy(`(humid|valid|liquid|fluid|solid|grid|hybrid|rapid|acid|ssid|oxid)$`)

func endsInID(name string) bool {
	stem, ok := strings.CutSuffix(name, "id")
	return gluedID.MatchString(name) && !likeID.MatchString(name) && !passing.MatchString(stem) && !ofWork.MatchString(stem) || ok && len(stem) > 2 && deviceWord.MatchString(stem)
}

// ofWork are words for what a vehicle does for a while, at the end of a longer one.
var ofWork = lazy(`(trip|block|route|journey)(no)?$`)

// namesUnits reports a column called unit that has names of devices, and not °C.
func namesUnits(name string, values []string) bool {
	return strings.HasSuffix(name, "unit_id") || (name == "unit" || strings.HasSuffix(name, "_unit")) && !slices.ContainsFunc(values, func(v string) bool { return !isID(v) || quantity.MatchString("1 "+v) })
}

// mayBeUnit reports a text that is one, or is as short as most are.
func mayBeUnit(text string) bool {
	return len(text) < 3 || isUnitText(text) || isWord(text) || strings.ContainsAny(text, "/°%") || unitInWords.MatchString(strings.ToLower(text))
}

// rank is that of a column among the others.
func (s *stream) rank(e *evidence, i int) rank {
	switch c := &s.columns[i]; {
	case c.Name == "state_id" && c.v.words == 0 && slices.ContainsFunc(s.columns, func(o col) bool { return o.Name == "state" && o.v.words > 0 }), s.isStop(c), s.isPassage(c), s.isLaterValue(e, i):
		return noKey
	case s.isClass(e, i):
		return kind
	case s.isDoor(c) && strings.HasPrefix(c.From, "@"):
		return place
	}
	return cmp.Or(s.rankOfElement(e, i), s.rankBeside(i))
}

// isAroundReceivers reports what a radio message says, beside the gateways that have heard it. Its topic names the device.
func (s *stream) isAroundReceivers(c *col) bool {
	return len(s.tables) == 1 && s.tables[0].dialect != nil && receivers.MatchString(s.tables[0].rows) && strings.HasPrefix(c.From, "$") && c.called() != device
}

// isLaterValue reports the third or a later value of a line that names nobody: a sentence of a log, or a number that has not
// changed yet on devices which have their own topics.
func (s *stream) isLaterValue(e *evidence, i int) bool {
	c := &s.columns[i]
	if !laterInLine.MatchString(c.From) {
		return false
	}
	if c.v.words > 0 {
		return s.main() == nil && slices.ContainsFunc(c.v.distinct, func(v string) bool { return strings.Contains(v, "=") || strings.Count(v, " ") > 4 })
	}
	topics := s.inTopic(s.keyPlaces())
	_, changed := e.changes(i, topics)
	return e.rows(topics) > 1 && changed == 0 && c.v.hi < 1000
}

var laterInLine = lazy(`^\$\[([2-9]|\d\d+)\]$`)

// rankBeside is the rank of a column. Beside a value without a name of its own, any word may be that name.
func (s *stream) rankBeside(i int) rank {
	c := &s.columns[i]
	r := rankOf(c)
	if s.isAroundReceivers(c) || s.isReading(c) || s.isRadioChannel(c) || s.isCard(c) || s.isField(c) || r != device && s.repeatsLevel(c) {
		return noKey
	}
	if r == noKey && (c.Name == "unit" || c.Name == "num") && c.Type != "STRING" && c.v.whole && c.v.lo >= 0 && c.v.lo < c.v.hi && c.v.again && !s.hasValue() { // beside a value, it is the code of its unit
		return place
	}
	if (r == noKey || r == anyName) && c.Type == "STRING" && c.v.words == c.v.n && !oneValue.MatchString(c.Name) && !c.v.areUnits() && !c.v.areStates() && areMeasured(slices.DeleteFunc(slices.Clone(c.v.distinct), func(v string) bool { return strings.Contains(v, "/") })) && s.hasValue() {
		return kind
	}
	if r == noKey && strings.HasSuffix(c.From, ".name") && c.v.words == c.v.n && c.v.again && s.hasValue() && !former.MatchString(c.From) { // of a message, and so of its value
		return kind
	}
	if c.Name == "event" && slices.ContainsFunc(s.columns, func(c col) bool { return c.v.words > 0 && c.v.bools > 0 }) { // of different things, then
		return kind
	}
	return r
}

// isSwitch reports a number that is 0 or 1, and whose name only ends as that of a device does: circulation_pump.
func (c *col) isSwitch() bool {
	return c.Type != "STRING" && c.v.lo >= 0 && c.v.hi <= 1 && (lastPart(c.Name) != c.Name && (things.MatchString(lastPart(c.Name)) || (c.v.hi == 0 || strings.Count(c.Name, "_") > 1) && kindName.MatchString(lastPart(c.Name))) || c.v.hi == 0 && things.MatchString(c.Name) && strings.HasPrefix(c.From, "$"))
}

// isSensorValue reports a number that is called after what measures it, and bytes: light_sensor, and the process data of IO-Link.
func (c *col) isSensorValue() bool {
	symbol := c.v.words == 0 && len(firstWord(c.Name)) == 1 && strings.Contains("tuipv", firstWord(c.Name)) && kindName.MatchString(lastPart(c.Name)) // t_inverter
	return symbol || isWord(firstWord(c.Name)) && (strings.HasSuffix(c.Name, "_sensor") || strings.HasSuffix(c.Name, "_probe")) && c.v.words == 0 || strings.HasSuffix(c.Name, "pdin")
}

// ofLoRa are numbers that only this radio has, and that of ships. They send each message on another channel.
var ofLoRa = lazy(`(?i)"(sp_?fact|spread\w*|f_?cnt\w*|datr|mmsi)"`)

func (s *stream) isRadioChannel(c *col) bool {
	return strings.HasPrefix(lastPart(c.Name), "chan") && strings.HasPrefix(c.From, "$") && !decodedIn.MatchString(c.From) && len(s.tables) > 0 && ofLoRa.MatchString(string(s.tables[0].samples[0].Payload))
}

// cardNumber are the four or seven bytes of an RFID card.
var cardNumber = lazy(`^[[:xdigit:]]{2}([ :-]?[[:xdigit:]]{2}){3}(([ :-]?[[:xdigit:]]{2}){3})?$`)

// isCard reports what readers see pass: they measure nothing, and something else says who they are.
func (s *stream) isCard(c *col) bool {
	return lastPart(c.Name) == "uid" && cardNumber.MatchString(c.v.first()) && len(c.v.distinct) > 1 && s.main() == nil && slices.ContainsFunc(s.columns, func(o col) bool {
		return o.Name != c.Name && len(o.v.distinct) > 1 && (o.topic && o.key || o.called() == device || firstWord(o.Name) == "id")
	})
}

// isField reports a number of line protocol beside tags that differ: those name a series.
func (s *stream) isField(c *col) bool {
	return !c.tag && c.Type != "STRING" && !idWord.MatchString(c.Name) && slices.ContainsFunc(s.columns, func(o col) bool { return o.tag && len(o.v.distinct) > 1 })
}

// repeatsLevel reports a member that says what a level of the topic does which is known to be no device.
func (s *stream) repeatsLevel(c *col) bool {
	return len(s.tables) > 0 && len(c.v.distinct) > 1 && slices.ContainsFunc(s.tables[0].levels, func(l level) bool {
		return l.name == anyLevel && !slices.ContainsFunc(c.v.distinct, func(v string) bool { return !slices.Contains(l.names, v) })
	})
}

// hasValue reports a column whose name does not say what it measures.
func (s *stream) hasValue() bool {
	return slices.ContainsFunc(s.columns, func(c col) bool {
		if c.When != nil || strings.HasSuffix(c.Name, "_value") && !oneValue.MatchString(lastPart(c.From)) { // from_value: from is a word of SQL
			return false
		}
		return (oneValue.MatchString(lastPart(c.Name)) || strings.HasSuffix(c.From, ".value") && len(s.measures()) < 2) && lastPart(c.Name) != "state" && !c.key
	})
}

// identifies reports a column whose name or whose values are those of ids.
func (c *col) identifies() bool {
	return idWord.MatchString(c.Name) || endsInID(c.Name) || c.Type == "STRING" && c.v.areIDs()
}

// mayName reports a column whose values could be names, whatever it is called: they come again, and are no fractions, times or states.
func (c *col) mayName() bool {
	v := c.v
	switch {
	case c.When != nil, c.text, c.apart, c.Type == "BOOLEAN", !v.again, len(v.distinct) < 2, timeNames.MatchString(c.Name), opposites(v.distinct[0], v.distinct[1]), v.mixed(), v.areShown():
		return false
	case c.Type == "STRING":
		return v.quoted == 0 || v.whole
	}
	return v.whole && v.hi > 1 && !isWord(c.Name) && !hasMeasurement(c.Name) && !howManyOf.MatchString(c.Name)
}

// called is the rank of a column by its name and its values alone. That it was taken for a key is no witness, nor that its values
// did not come again.
func (c col) called() rank {
	v := *c.v
	v.again, c.v = true, &v
	c.key = keyName.MatchString(snake(c.Name)) || kindName.MatchString(c.Name)
	return rankOf(&c)
}

// callsDevice reports a column with the name or the address of a device: meter_id, but not server_id.
func (c *col) callsDevice() bool {
	return isHardID(c.v.first()) || c.calledAsDevice()
}

// calledAsDevice reports a name of that kind.
func (c *col) calledAsDevice() bool {
	name := snake(c.Name)
	return keyName.MatchString(name) || deviceKey.MatchString(name) || c.called() == device && deviceWord.MatchString(strings.TrimSuffix(strings.TrimSuffix(name, "_id"), "_name"))
}

// mayMeasure reports numbers that are not called as names are, and have no name at all or do not count from the start.
func (c *col) mayMeasure() bool {
	r := c.called()
	return !c.topic && !strings.HasPrefix(c.From, "key(") && (r == anyName || r == unlikely || r == noKey) && !slices.ContainsFunc(c.v.distinct, notNumber) && (c.v.hi > float64(2*len(c.v.distinct)) || ownPlace.MatchString(c.From)) && c.v.hi < 1e6
}

// mayBeName reports a column that is called as a device or a place is, or that holds words and is not called as a value is.
func (c *col) mayBeName() bool {
	switch c.called() {
	case device, place:
		return true
	case kind, anyName:
		words := c.Type == "STRING" && (c.v.words > 0 || c.v.longNumbers() || strings.HasSuffix(c.Name, "id") || idWord.MatchString(c.Name) && c.v.lo > 1e6)
		return sender.MatchString(c.Name) || words && !c.v.mixed() && !c.v.areUnits() && !c.v.areFleeting()
	}
	return false
}

// longNumbers reports digits in quotes that are too many for a reading: an IMEI.
func (s *values) longNumbers() bool { return s.names && s.lo > 1e13 }

// anyThing are names that a message may have as well as a device.
var anyThing = lazy(`^(id|uid|uuid|tag)(_\d)?$`)

// visitor are names of what a camera or a reader sees pass.
var visitor = lazy(`(^|_)(plate(_number)?|epc(_hex)?|id_hex)$`)

// mayBeOfMessage reports a visitor, or a column with such a name whose values a program has made: numbers, and long codes other than addresses.
func (c *col) mayBeOfMessage() bool {
	first := c.v.first()
	return visitor.MatchString(snake(c.Name)) || anyThing.MatchString(snake(c.Name)) && (!notNumber(first) || strings.Contains(first, " ") && cardNumber.MatchString(first) || isHardID(first) && !strings.Contains(first, ":"))
}

// callsOnlyDevices reports a column that is called as nothing but a device is: freezer, meter_id.
func (c *col) callsOnlyDevices() bool {
	return c.called() == device && !c.mayBeOfMessage() && c.calledAsDevice()
}

// isReading reports what a message is sent for: the one value of its topic, whatever that is called, or a number that is called as a property is.
func (s *stream) isReading(c *col) bool {
	if c.Type == "STRING" && c.v.words > 0 || c.topic || c.tag || strings.Contains(c.From, "(") {
		return false
	}
	return oneValue.MatchString(strings.TrimPrefix(c.From, "$.")) && s.tables[0].plain() || propertyWords[lastPart(c.Name)] && !mayNumberParts.MatchString(lastPart(c.Name))
}

// mayNumberParts are properties that may be the key of equal sensors: the level of a building, the position of a probe.
var mayNumberParts = lazy(`^(cpu|signal|level|position|offset|size|direction|angle|elevation)$`)
