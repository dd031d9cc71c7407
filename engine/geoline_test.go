package engine_test

import "testing"

func TestLinesAsProgramsWriteThem(t *testing.T) {
	// The texts have the same length and middle, so that only their ends tell them apart.
	const middle = "0 0, 0 0, 0 0, 0 0, 0 0, 0 0, 0 0, 0 0, 0 0, 0 0, 0 0, 0 0, 0 0, 0 0, 0 0, 0 0, 0 0, 0 0, 0 0, 0 0, "
	locate := func(rest string) string { return "SELECT round(geo_line_locate(0.5, 0, " + rest + ") / 1000)" }
	checkAnswers(t, withTariff(t), map[string]string{
		locate("'linestring (0 0,0 1)'"):                    "56",
		locate("'LINESTRING Z (0 0 12, 0 1 15)'"):           "56",
		locate("'MULTILINESTRING ZM ((0 0 1 2, 0 1 1 2))'"): "56",
		locate("'LINESTRING(1 1, 1 1)'"):                    "0",
		locate("'LINESTRING(0 0, 0 1)', NULL, 9000"):        "9",
		locate("'LINESTRING(0 0, 0 1)', 2, 1"):              "NULL",
		locate("'LINESTRING(0 0, 0 1)', double('NaN')"):     "NULL",
		locate("NULL"):                                         "NULL",
		locate("'LINESTRING(0 0)'"):                            "!is no line of 2 to",
		locate("'LINESTRING EMPTY'"):                           "!is no line of 2 to",
		locate("'LINESTRING(385000 6672000, 386000 6672000)'"): "!lon lat",

		"SELECT round(geo_line_distance(1, 0, 'LINESTRING(" + middle + middle + "0 ' || n || ')') / 1000) " +
			"FROM VALUES (0), (1), (0) AS t(n)": "111;0;111",
	})
}
