package discover

import (
	"fmt"
	"testing"
)

func describedBy(template string, answer ...string) string {
	config := fmt.Sprintf(`r homeassistant/sensor/a/config {"name":"Level","stat_t":"tank/a17","unit_of_meas":"cm","val_tpl":%q}`, template)
	return siteOf(append([]string{config, `* tank/a17 {"raw":615,"k":2}`}, answer...)...)
}

func TestATemplateIsFollowedToItsEnd(t *testing.T) {
	for template, want := range map[string]float64{
		"{{ value_json.raw }}": 615, "{{ value_json.raw | default(-1) | round(1) }}": 615,
		"{{ value_json.raw / 10 - 40 }}": 21.5, "{{ (value_json['raw'] | float - 400) / 10 }}": 21.5,
		"{{ 0.01 * value_json.raw }}": 6.15, "{{ float(value_json.raw, 0) / 10 / 10 }}": 6.15,
		"{{ 1000 - value_json.raw }}": 385, "{{ value_json.raw + 5 }}": 620,
		"{{ value_json.raw * 9 / 5 + 32 }}": 1139, "{{ value_json.raw * 3600 }}": 2214000,
		"{{ value_json.raw | multiply(0.1) }}":                                                       61.5,
		"{{- value_json.raw / 10 if value_json.raw > -1 else 'n/a' -}}":                              61.5,
		"{% if value_json.raw is defined %}{{ value_json.raw / 10 }}{% else %}{{ none }}{% endif %}": 61.5,
		"{{ none if value_json.raw == 32767 else value_json.raw / 10 }}":                             61.5,
		"{{ (value_json.raw - 65536) / 10 if value_json.raw > 32767 else value_json.raw / 10 }}":     61.5,
		"{{ '%.1f' | format((value_json.raw or 0) / 10) }}":                                          61.5,
		"{{ value_json.get('raw', 0) / 1000 }}":                                                      0.615,
		"{% if value_json.k %}{{ value_json.raw / 10 }}{% endif %}":                                  61.5,
		"{{ none if value_json.k < 0 else value_json.raw / 10 }}":                                    61.5,
		"{{ iif(value_json.k, value_json.raw / 10, none) }}":                                         61.5,
		"{{ value_json.raw | abs / 10 }}":                                                            61.5,
		"{{ max(value_json.raw / 10, 0) }}":                                                          61.5,
		"{% set v = value_json.raw - 15 %}{{ v / 10 }}":                                              60,
	} {
		t.Run(template, func(t *testing.T) { checkSite(t, describedBy(template, fmt.Sprintf(`want {"values":[%v]}`, want))) })
	}
}

func TestATemplateThatNoMappingCanFollowIsNamed(t *testing.T) {
	for _, template := range []string{
		"{{ 1000 / value_json.raw }}", "{{ value_json.raw * value_json.k / 10 }}", "{{ value_json.raw // 10 }}", "{{ value_json.raw ** 2 }}", "{{ value_json.raw / 0 }}",
		"{{ value_json.raw | abs }}", "{{ max(value_json.raw, 0) }}",
		"{{ value_json.raw * -1 if value_json.raw < 0 else value_json.raw }}", "{{ value_json.raw / (10 if value_json.k else 100) }}",
		"{% if value_json.raw > 500 %}{{ value_json.raw / 10 }}{% else %}{{ value_json.raw }}{% endif %}",
	} {
		t.Run(template, func(t *testing.T) {
			checkSite(t, describedBy(template, `want {"values":[2],"never":[615]}`,
				"named Home Assistant to convert field `$.raw` with the template `"+template+"`"))
		})
	}
}

func TestAPlainDescriptionComesBeforeADerivedOne(t *testing.T) {
	checkSite(t, describedBy("{{ 0 - value_json.raw }}", `r homeassistant/sensor/b/config {"name":"Raw","stat_t":"tank/a17","val_tpl":"{{ value_json.raw }}"}`, `want {"values":[615]}`))
}
