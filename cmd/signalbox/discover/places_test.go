package discover

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// However a list is written, and whichever value it loses, no other one takes its column.
func TestNoValueMovesIntoAnotherColumn(t *testing.T) {
	values := []string{"240.#", "18.#", "1012.#", "3.#"}
	later := start.Add(2 * time.Hour).Unix()
	for _, form := range []string{`[%s]`, `[NOW,%s]`, `{"rssi":-70,"v":[%s]}`, `{"rssi":-70,"v":"%s"}`, `{"a":{"v":[%s]}}`} {
		f := found(t, rounds("site/a17 "+fmt.Sprintf(form, strings.Join(values, ","))), Options{Now: start})
		for lost := range values {
			rest := strings.ReplaceAll(strings.Join(append(values[:lost:lost], values[lost+1:]...), ","), "#", "9")
			message := strings.Replace(fmt.Sprintf(form, rest), "NOW", fmt.Sprint(later), 1)
			if row := newest(t, thenHears(t, f, f.Heard, "site/a17 "+message))[0]; strings.Contains(row, ".9 |") || !strings.Contains(row, "| 240.5 |") {
				t.Errorf("%s: %s", message, row)
			}
		}
	}
}

func TestElementsThatCountThemselvesKeepTheirRows(t *testing.T) {
	f := afterwards(t, rounds(`rack/r1 {"packs":[{"Power":1,"Volt":49.1#},{"Power":2,"Volt":49.2#},{"Power":3,"Volt":49.3#}]}`), `rack/r1 {"packs":[{"Power":2,"Volt":52.5},{"Power":3,"Volt":53.5}]}`)
	rows := strings.Join(newest(t, f), "\n")
	for _, want := range []string{`r1 \| 1 \|.*\| 49.15 `, `r1 \| 2 \|.*\| 52.5 `, `r1 \| 3 \|.*\| 53.5 `} {
		if !vocab.Compile(want).MatchString(rows) {
			t.Errorf("want %s in\n%s", want, rows)
		}
	}
}

func TestAnElementOfXMLMayGetASecondOne(t *testing.T) {
	const floor, top = `<Entry><ID>102</ID><Name>Rack floor</Name><Value>16.9</Value></Entry>`, `<Entry><ID>215</ID><Name>Rack top</Name><Value>24.#</Value></Entry>`
	f := afterwards(t, rounds(`hwg/ste1 <Root><SenSet>`+top+`</SenSet></Root>`), `hwg/ste1 <Root><SenSet>`+floor+strings.Replace(top, "#", "8", 1)+`</SenSet></Root>`)
	if rows := newest(t, f); len(rows) != 2 || !strings.Contains(strings.Join(rows, ""), "| 16.9 |") || !strings.Contains(strings.Join(rows, ""), "| 24.8 |") {
		t.Errorf("%q\n%s", rows, f.EdgeYAML())
	}
}

func TestAPositionMayLackItsHeight(t *testing.T) {
	f := afterwards(t, rounds(`van/a17 {"type":"Point","coordinates":[13.4#,52.5#,34.5]}`), `van/a17 {"type":"Point","coordinates":[14.42,52.72]}`)
	if row := newest(t, f)[0]; !strings.Contains(row, "14.42") || !strings.Contains(row, "52.72") {
		t.Error(row)
	}
}

func TestAListThatWasHeardOnceHasItsRows(t *testing.T) {
	f := found(t, rounds(`solar/inv {"strings":[{"mppt":1,"voltage":301.5},{"mppt":2,"voltage":322.5},{"mppt":3,"voltage":298.5},{"mppt":4,"voltage":310.5}]}`)[:1], Options{})
	if rows := newest(t, f); len(rows) != 4 {
		t.Error(rows)
	}
}

// The mapping of a device that has moved is a copy of one that a person may have edited.
func TestACopyOfAMappingKeepsItsMinValues(t *testing.T) {
	for _, want := range []int{0, 2} {
		copied := model.Draft{Group: &model.Group{Format: payload.Format{Name: "json"}}}
		for place, least := range []int{want, 0, 0} {
			copied.Columns = append(copied.Columns, model.Column{From: fmt.Sprintf("$.v[%d]", place), Type: "DOUBLE", MinValues: least, Stats: &payload.Stats{Count: 1}})
		}
		if got := copied.Mapping().Columns[0].MinValues; got != want {
			t.Errorf("%d, want %d", got, want)
		}
	}
}

func TestAShortLineMovesNoColumn(t *testing.T) {
	const names = "temp,hum,press‹x:0a›"
	checkSite(t, siteOf("1234 wx/w1 "+names+"21.5,55.5,1013.5", "5 wx/w1 "+names+"56.5,1013.5", `want {"values":[21.5,55.5],"never":[56.5]}`))
	checkSite(t, siteOf("1234 wx/w1 "+names+"21.5,55.5,1013.5", "5 wx/w1 wind,"+names+"3.5,22.5,56.5,1013.5", `want {"values":[22.5,56.5]}`))
	checkSite(t, siteOf("1234 wx/w1 "+names+"21.5,55.5,1013.5", "5 wx/w1 wind,"+names+"22.5,56.5,1013.5", `want {"values":[21.5,55.5],"never":[56.5]}`))
	if said := checkSite(t, siteOf("124 wx/w1 "+names+"21.5,55.5,1013.5", "35 wx/w1 "+names+"56.5,1013.5",
		`want {"values":[21.5,55.5],"never":[56.5]}`)); !strings.Contains(said, "the line has 2 values instead of 3") {
		t.Error(said)
	}
	checkSite(t, siteOf("13 wx/w1 21.5,55.5,1013.5", "245 wx/w1 56.5,1013.7", `want {"values":[21.5,55.5],"never":[56.5]}`))
}

func TestTheOnlyElementOfAListIsKnownByItsName(t *testing.T) {
	for member, names := range map[string][2]string{"room": {"bath", "hall"}, "rom": {"28ff01aa", "28ff02bb"}} {
		const line = `%s house/heating {"probes":[{%q:%q,"temp":%v}]}`
		checkSite(t, siteOf(fmt.Sprintf(line, "1234", member, names[0], 24.5), fmt.Sprintf(line, "5", member, names[1], 16.5), `want {"of":["`+names[0]+`"],"values":[24.5]}`))
	}
}
