package discover

import "testing"

func TestTheTimeOfMeasurementWinsWhenItIsMinutesOld(t *testing.T) {
	for members, age := range map[string]string{
		`"timestamp":‹s›,"data":{"sampled":‹s@-600›}`: "600", `"time":"‹iso›","measuredAt":"‹iso@-900›"`: "900",
		`"ts":‹ms›,"gas":{"measured_at":‹ms@-600›,"m3":7.5}`: "0", `"ts":‹s›,"recorded":1773741000`: "0",
	} {
		checkSite(t, siteOf(`* log/w1 {"level":«3.1¦3.2¦3.3¦3.4¦3.5»,`+members+`}`, `want {"values":[3.5],"age":`+age+`}`))
	}
}

func TestADateIsNotItsOwnTimeOfDay(t *testing.T) {
	s := readSite(t, siteOf(`* scale/s1 {"date":"‹local:02.01.06›","time":"‹local:15:04›","net":3.5}`, `want {"values":[3.5]}`))
	if taken := found(t, s.heard()[:2], Options{Zone: siteZone}).Drafts[0].Time; taken.Plus != "$.time" {
		t.Errorf("%+v", taken)
	}
}
