package discover

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/cmd/signalbox/discover/internal/infer"
	"signalbox/cmd/signalbox/discover/internal/prose"
)

// Whatever the number and the name are: it is in no table, or a remark has it.
func TestAnyNumberForNoValueIsLeftOutOrNamed(t *testing.T) {
	for _, name := range []string{"temp", "altitude", "wifi_strength", "heading", "xq7"} {
		for _, none := range []float64{0, -2, -88, 850, 6553.4, 800001} {
			for _, values := range []string{"«41.5¦41.7¦N¦N¦N»", "N"} {
				line := `* yard/%s {"` + name + `":%s,"volts":«3.1¦3.2¦3.3¦3.2¦3.1»}`
				s := readSite(t, siteOf(fmt.Sprintf(line, "u1", "«44.1¦44.3¦44.2¦44.6¦44.4»"), fmt.Sprintf(line, "u2", strings.ReplaceAll(values, "N", prose.Number(none))), `want {"values":[44.4]}`))
				said, rows := s.play(t)
				if len(rowsWith(rows, none, newestRow.is)) > 0 && !strings.Contains(said,
					" "+prose.Number(none)+" in "+prose.Name(name)) || s.faults(rows) != nil {
					t.Errorf("%s is %v in %s:\n%s", name, none, values, said)
				}
			}
		}
	}
}

func TestStatesAndSteadyReadingsAreNotListed(t *testing.T) {
	said := checkSite(t, siteOf(`* hall/u1 {"temp":«20.1¦20.3¦20.4¦20.4¦20.4»,"stage":«1¦2¦5¦5¦5»,"relay":«1¦1¦0¦0¦0»,"fan":«30¦30¦80¦80¦80»}`,
		`* hall/u2 {"temp":23.5,"stage":3,"relay":1,"fan":50}`, `want {"of":["u1"],"values":[20.4,5,80]}`))
	if strings.Contains(said, infer.ConstantNumbers) {
		t.Error(said)
	}
}

func TestOneCutProbeDoesNotHideAnother(t *testing.T) {
	checkSite(t, siteOf(`* hall/u1 {"temp":«20.1¦20.3¦-127¦-127¦-127»,"volts":3.2}`, `* hall/u2 {"temp":«21.1¦21.3¦21.2¦988.79¦988.79»,"volts":3.1}`,
		`want {"of":["u2"],"values":[3.1],"never":[988.79]}`, "named 988.79 in `temp`"))
}

func TestAWholeNumberAfterFractionsIsListed(t *testing.T) {
	checkSite(t, siteOf(`* van/v1 {"bat":«3.76¦3.76¦5¦5¦5»,"speed":«1.5¦2.5¦3.5¦4.5¦5.5»}`,
		`want {"values":[5.5],"never":[5]}`, "named 5 in `bat`"))
}

func TestARegisterWithAllBitsSetHasNoValue(t *testing.T) {
	checkSite(t, siteOf(`* tank/t1 {"level":«25¦23¦22¦20¦19»,"volume":65535,"flow":32767,"to":4294967295}`, `want {"values":[19,4294967295],"never":[65535,32767]}`))
}
