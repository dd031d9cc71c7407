package discover

import (
	"math"
	"strings"
	"testing"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/trial"
	"signalbox/edge/decode"
	"signalbox/engine/column"
)

// However a number is written, and wherever it stands: it arrives with its sign and its size, or it is reported. That also holds when
// discover has only heard usual ones.
func TestEachNotationInEachPlace(t *testing.T) {
	for _, place := range []string{
		"?", "? mbar", "?mbar", "? Torr", `{"weight":"?"}`, `{"weight":"? g"}`, `{"line":"net ? g (stable)"}`, "weight=?&mode=net", "weight=? g mode=net",
		"weight: ? g", "weight ?", "W?", "N ? g", "ST,GS,? kg", "OK;?;g", "The weight is ? g now", "<r><weight>?</weight></r>",
	} {
		usual := found(t, rounds("lab/s1 "+strings.Replace(place, "?", "12.4#", 1)), Options{})
		for written, want := range map[string]float64{
			"-12.4#": -12.4, "+12.4#": 12.4, "+ 12.4#": 12.4, "-   12.4#": -12.4, "−12.4#": -12.4, "-012.4#": -12.4,
			" .52#": .52, "-.52#": -.52, "2.40#E-06": 2.4e-6, "-2.40#e-3": -2.4e-3, "1.20#E+03": 1200, "1.20#e3": 1200,
		} {
			heard := rounds("lab/s1 " + strings.Replace(place, "?", written, 1))
			for _, f := range []*Plan{usual, found(t, heard, Options{})} {
				tried, err := trial.Decode([]decode.Mapping{f.Drafts[0].Mapping()}, heard[:1], start, func(string) bool { return false }, nil)
				if err != nil {
					t.Fatal(err)
				}
				got, reported := numbers(tried),
					len(tried.Losses)+len(tried.Faults) > 0 || strings.Contains(f.Explain(), "inside the text of")
				if right := len(got) == 1 && math.Abs(got[0]/want-1) < 0.02; !right && (got != nil || !reported) {
					t.Errorf("%s after %s: %v", heard[0].Payload, f.Heard[0].Payload, got)
				}
			}
		}
	}
}

func numbers(t *model.Trial) (out []float64) {
	for _, b := range t.Batches {
		for _, c := range b.Cols {
			if c.Type.Kind == column.Double && !c.IsNull(0) {
				out = append(out, c.Datum(0).F)
			}
		}
	}
	return out
}

func TestACutProbeUnderAnyName(t *testing.T) {
	for _, place := range []string{
		`{"temp":"? C","rssi":-6#}`, `{"T1":?,"T2":5.#}`, `{"probe1":?,"probe2":5.#}`, `{"ds18b20":?,"rssi":-6#}`, `{"28FF641E0F000012":?,"28FF641E0F000034":5.#}`,
		`{"inside":?,"evaporator":-25.#}`, `{"value":?,"unit":"°C"}`, `{"degC":?,"rssi":-6#}`, "?;5#.5", "Temp: ? C, door closed", "?",
	} {
		for later, cut := range map[string]bool{"-127.00": true, "-999": true, "-3276.8": true, "-45.5": false} {
			f := afterwards(t, rounds("shop/f1 "+strings.Replace(place, "?", "-18.#", 1)), "shop/f1 "+strings.NewReplacer("?", later, "#", "5").Replace(place))
			if strings.HasSuffix(activeRules(f), "Gone") != cut {
				t.Errorf("%s in %s: %q", later, place, activeRules(f))
			}
		}
	}
}

func TestAValueBeyondTheRangeIsNamed(t *testing.T) {
	f := found(t, rounds(`water/a1 {"chlorine":"0.41#","ph":7.#}`, `water/a2 {"chlorine":"0.40#","ph":7.#}`, `water/a3 {"chlorine":"<0.02","ph":7.#}`), Options{})
	if !strings.Contains(f.Explain(), "LIKE '<%'") {
		t.Error(f.Explain())
	}
}

func TestTextsKeepTheirValuesBesideJSON(t *testing.T) {
	for _, text := range []string{"temp=4.#,hum=5#.5", "4.#;5#.5;98#.1", "/ELL5\r\n1-0:1.7.0(0004.#00*kW)\r\n1-0:32.7.0(23#.0*V)\r\n1-0:31.7.0(003.9*A)\r\n!"} {
		f := found(t, rounds("site/m1 "+text, `site/m1 {"rssi":-5#,"uptime":90#}`), Options{})
		if s := f.Streams[0]; s.MainValue() == nil || rowsWhere(t, f, s.Name+"_now WHERE "+s.MainValue().Name+" = 4.5") != 1 || len(f.Losses) > 0 {
			t.Error(text, f.EdgeYAML())
		}
	}
}

func TestNumberedInputsInQuotesAreNumbers(t *testing.T) {
	if f := found(t, rounds(`van/v1 {"speed":3#,"data":{"251":"1","29":"2789#","30":"406#","65":"8758296#"}}`), Options{}); strings.Count(f.PipelineSQL(), " DOUBLE") != 4 {
		t.Error(f.PipelineSQL())
	}
}
