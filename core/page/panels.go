package page

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"signalbox/core/internal/series"
	"signalbox/engine/column"
	"signalbox/engine/sql"
)

// BrokenPanels describes each panel whose query does not compile, or has columns that cannot be charted.
func (t *Template) BrokenPanels(compile func(query string) (*column.Schema, error)) (problems []string) {
	check := func(kind, title, query string) {
		columns, err := compile(query)
		if err == nil && kind == "chart" {
			err = series.Check(columns)
		}
		if err == nil && kind == "map layer" {
			err = checkLayer(columns)
		}
		if err != nil {
			reason, _, _ := strings.Cut(err.Error(), "\n")
			problems = append(problems, fmt.Sprintf("%s %q cannot be shown: %s", kind, title, reason))
		}
	}
	for _, f := range t.Figures {
		check("figure", f.Title, f.Query)
	}
	for _, c := range t.Charts {
		check("chart", c.Title, c.Query)
	}
	for _, l := range t.Map.layers() {
		check("map layer", l.Title, l.Query)
	}
	for _, c := range t.Tables {
		if c.Query != "" {
			check("table", c.Title, c.Query)
			continue
		}
		query := "SELECT *"
		for _, name := range c.Columns {
			query += ", " + sql.QuoteName(name)
		}
		check("table", c.Table, query+" FROM "+sql.QuoteName(c.Table))
	}
	return problems
}

// The columns that place the rows of a layer. static/maplayers.js has the same patterns.
var (
	latitudeName  = regexp.MustCompile(`(?i)(^|_)lat(itude)?$`)
	longitudeName = regexp.MustCompile(`(?i)(^|_)(lon|lng|long|longitude)$`)
	geometryName  = regexp.MustCompile(`(?i)^(geometry|geom|the_geom|wkt|shape|polygon)$`)
)

func checkLayer(s *column.Schema) error {
	has := func(name *regexp.Regexp) bool {
		return slices.ContainsFunc(s.Fields, func(f column.Field) bool { return name.MatchString(f.Name) })
	}
	if has(geometryName) || has(latitudeName) && has(longitudeName) {
		return nil
	}
	return errors.New("it needs the columns lat and lon, or WKT in a column named geometry")
}
