package discover

import "testing"

func TestDigitsThatMayBeHexadecimalAreNamed(t *testing.T) {
	const code = "«0160¦0260¦0160¦0360¦02A0»"
	checkSite(t, siteOf(`* bell/b1 {"button":"`+code+`"}`, `want {"values":["02A0"]}`,
		"named `button` (e.g. 0160) have leading zeros, and are read as decimal"))
}

func TestALoneNumberOfCBOROrMessagePackIsRead(t *testing.T) {
	for _, payload := range []string{"fb4043c00000000000", "fa421e0000", "cb4043c00000000000", "ca421e0000"} {
		checkSite(t, siteOf("* tank/t1/level ‹x:"+payload+"›", `want {"values":[39.5]}`))
	}
}

func TestANumberWithZerosInFrontMayBeMissing(t *testing.T) {
	checkSite(t, siteOf(`* air/a1 {"pm25":"«0014¦0016¦0015¦0018¦0019»","hchr":"«0003¦NONE¦0004¦0005¦0006»"}`, `want {"values":[19,6]}`))
}
