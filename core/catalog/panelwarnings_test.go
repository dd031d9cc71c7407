package catalog

import (
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/ddl"
)

func TestPanelWarnings(t *testing.T) {
	const (
		stream  = "CREATE STREAM car (time TIMESTAMP, car STRING, km DOUBLE, lat DOUBLE, lon DOUBLE)"
		trip    = "{name: trip, title: Trip, variables: [{name: car, values: [a]}]}"
		running = "SELECT time, sum(km) OVER (ORDER BY time) FROM car"
		hourly  = "SELECT hour(time), sum(km) FROM car GROUP BY 1"
		recent  = "SELECT time, km FROM car WHERE time > now() - INTERVAL 7 DAYS"
		partial = "is computed only from rows in the time range"
	)
	chart := func(query string) string { return "charts: [{title: A, query: '" + query + "'}]" }
	link := func(keys string) string { return "tables: [{table: car, columns: [km], link: {" + keys + "}}]" }
	layer := func(keys string) string { return "map: {layers: [{title: A, query: TABLE car, " + keys + "}]}" }

	for text, want := range map[string]string{
		chart(running): partial,
		chart(running + " WHERE time BETWEEN :from AND :to"):         "",
		chart(running) + "\nrange: all":                              "",
		"figures: [{title: A, query: '" + running + "'}]":            "",
		"figures: [{title: A, range: 1h, query: '" + running + "'}]": partial,
		chart(hourly) + "\nrange: 6h":                                partial,
		chart(hourly) + "\nrange: 7d":                                "",
		chart(hourly) + "\nrange: today":                             "",
		chart(recent):                                                "",
		chart(recent) + "\nrange: 7d":                                "",
		chart(recent) + "\nrange: 1d":                                partial,
		chart("SELECT date(time), sum(km) FROM car GROUP BY 1"):      "",

		link("page: trip, from: time, to: time, variables: {car: car}"): "",
		link("page: Trips"):                       "no page has the name Trips; write one of main, trip",
		link("page: trip, from: km"):              "no TIMESTAMP or DATE column km",
		link("page: trip, variables: {bus: car}"): "the page trip has no variable bus",
		link("page: trip, variables: {car: bus}"): `no column "bus"`,
		link("page: Twin"):                        "",

		layer("color: car, size: km"): "",
		layer("color: speed"):         "no column speed for color",
		layer("size: car"):            "no numeric column car for size",

		"map: {layers: [{title: A, color: age, query: 'SELECT *, now() - time AS age FROM car'}]}": "cannot use the duration age",
	} {
		p, err := engine.New(engine.DefaultOptions()).Plan(ddl.Change{
			SQL: []ddl.File{{Name: "cars.sql", Text: stream}},
			Documents: []ddl.Document{
				{Kind: ddl.KindPage, Name: "main", Text: "title: T\n" + text}, {Kind: ddl.KindPage, Name: "trip", Text: trip},
				{Kind: ddl.KindPage, Name: "twin", Text: "{name: twin, title: T}"},
			},
		})
		if err != nil {
			t.Fatal(err)
		}

		warnOfBrokenPanels(p)
		if got := p.Step(ddl.KindPage, "main").Warning; (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}
