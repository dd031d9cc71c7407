package matrix

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"signalbox/core"
	"signalbox/core/catalog"
	"signalbox/deploy/dev/cookbook"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

const root = "../../../"

var onlyTables = flag.String("tables", "", "run only the tables that match this regular expression, and their inputs")

// project is what one node runs: a topic of the cookbook, or an example.
type project struct {
	name   string
	schema string            // streams, without late_data, and static tables
	rows   map[string]string // of static tables, by file name
	tables []table           // after those that they read
	plan   *engine.Plan
	begins int64 // the first shift

	primaryKeys map[string][]string // of the tables with cassandra_table; nil = there is no observer
	follower    *follower           // of its topics; nil = none
	service     *webService         // behind its endpoints; nil = none
}

// table is a row of the matrix.
type table struct {
	name    string
	recipe  string // name, without the suffix of another output mode
	options map[string]string
	query   string
}

func (x table) String() string {
	var options []string
	for _, name := range slices.Sorted(maps.Keys(x.options)) {
		options = append(options, name+" "+sql.QuoteString(x.options[name]))
	}
	text := "CREATE STREAMING TABLE " + x.name
	if options != nil {
		text += " OPTIONS (" + strings.Join(options, ", ") + ")"
	}
	return text + " AS " + x.query + ";\n"
}

func declarations(tables []table) (text string) {
	for _, x := range tables {
		text += x.String()
	}
	return text
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func read(path string) string { return string(must(os.ReadFile(path))) }

func loadProjects(t *testing.T) (all []*project) {
	for _, path := range cookbook.Glob(t, "*") {
		// Reference data and commands need a source or people who edit rows; testdata/changing stands in for them.
		if topic := filepath.Base(path); !slices.Contains([]string{"schema.sql", "reference-data", "commands"}, topic) {
			all = append(all, readTopic(t, topic))
		}
	}
	for _, dir := range append(must(filepath.Glob(root+"deploy/*")), "testdata", "testdata/changing") {
		if filepath.Base(dir) != "bench" { // no example
			all = append(all, readExample(t, dir))
		}
	}
	all = slices.DeleteFunc(all, func(p *project) bool { return len(p.tables) == 0 })
	for _, p := range all {
		p.addModes()
		p.begins = sixWeeksAgo
		all = append(all, p.splitTimeWeighted())
	}
	for _, p := range all {
		p.keepOnly(regexp.MustCompile(*onlyTables))
	}
	return slices.DeleteFunc(all, func(p *project) bool { return len(p.tables) == 0 })
}

var (
	word       = regexp.MustCompile(`[a-z0-9]+`)
	fillers    = strings.Fields("a an and are at did do does how i in is it of the to was what when which")
	createKind = regexp.MustCompile(`(?ms)^CREATE (?:STREAM|TABLE|FUNCTION|VIEW) .*?;`)
)

func readTopic(t *testing.T, topic string) *project {
	p := &project{name: topic, rows: map[string]string{}}
	for _, path := range append(cookbook.Glob(t, "schema.sql"), cookbook.Glob(t, topic+"/*/*")...) {
		if filepath.Ext(path) == ".sql" {
			question, script := cookbook.Split(read(path))
			p.addScript(t, script, nameOf(question))
		} else if catalog.IsRows(path) {
			p.rows[filepath.Base(path)] = read(path)
		}
	}
	p.rows["price.csv"] = prices
	return p
}

// nameOf names the table of a recipe after its question.
func nameOf(question string) string {
	words := slices.DeleteFunc(word.FindAllString(strings.ToLower(question), -1),
		func(w string) bool { return slices.Contains(fillers, w) })
	return strings.Join(words[:min(4, len(words))], "_")
}

func readExample(t *testing.T, dir string) *project {
	p := &project{name: filepath.Base(dir), rows: map[string]string{}}
	for _, path := range must(filepath.Glob(dir + "/*.sql")) {
		p.addScript(t, read(path), "")
	}
	for _, path := range must(filepath.Glob(dir + "/*.csv")) {
		p.rows[filepath.Base(path)] = read(path)
	}
	if strings.Contains(p.schema, "TABLE vehicles (vehicle ") {
		p.rows["vehicles.csv"] = "vehicle,type,capacity\nb1,A1,56\n"
	}
	if strings.Contains(p.schema, "TABLE timetable ") { // through the places of the readings
		const shape = `"LINESTRING(24.94 60.1, 24.95 60.16, 24.941 60.171)"`
		p.rows["routes.csv"] = "route,name,shape\n550,a," + shape + "\n20,b," + shape + "\n"
		p.rows["stops.csv"] = "route,stop,name,lat,lon\n550,1,a,60.13,24.945\n20,1,a,60.13,24.945\n20,2,b,60.171,24.941\n"
		p.rows["timetable.csv"] = "route,weekday,hour,minutes\n"
		for hour := range 7 * 24 {
			p.rows["timetable.csv"] += fmt.Sprintf("20,%d,%d,%d\n", hour/24, hour%24, 5+hour%11)
		}
	}
	return p
}

// addScript takes the declarations of a script. A script that is one streaming query becomes a table.
func (p *project) addScript(t *testing.T, text, name string) {
	for _, declaration := range createKind.FindAllString(text, -1) {
		p.schema += declaration + "\n"
	}
	if !strings.Contains(text, "CREATE ") && strings.Contains(text, " STREAM ") {
		for p.has(name) {
			name += "_2"
		}
		text = "CREATE STREAMING TABLE " + name + " AS " + text
	}
	statements, errs := sql.ParseScript(text)
	if errs != nil {
		t.Fatalf("%s: %v", p.name, errs)
	}
	for _, s := range statements {
		create, ok := s.(*sql.CreateStreamingTable)
		if !ok || p.has(create.Name) {
			continue
		}
		x := table{name: create.Name, recipe: create.Name, options: map[string]string{}, query: create.QueryText}
		for _, o := range create.Options {
			x.options[o.Key] = o.Value
		}
		if !isRefusal(text) {
			p.tables = append(p.tables, x)
		}
	}
}

// isRefusal reports a recipe that shows the error for sorting a stream.
func isRefusal(query string) bool { return strings.Contains(query, "FROM STREAM bus ORDER BY") }

func (p *project) has(name string) bool {
	return slices.ContainsFunc(p.tables, func(x table) bool { return x.name == name })
}

func (p *project) planOf(tables []table) (*engine.Plan, error) {
	change := ddl.Change{SQL: []ddl.File{{Name: p.name, Text: p.schema + declarations(tables)}}}
	return engine.New(core.EngineOptions()).Plan(change)
}

// accepts reports whether a table can be declared in place of another one, as far as their inputs go.
func (p *project) accepts(x, insteadOf table) bool {
	inputs := p.plan.Inputs([]string{insteadOf.name})
	tables := slices.DeleteFunc(slices.Clone(p.tables), func(y table) bool {
		return y.name == insteadOf.name || !slices.Contains(inputs, y.name)
	})
	_, err := p.planOf(append(tables, x))
	return err == nil
}

// addModes adds a copy of each table for the other output modes that it accepts.
func (p *project) addModes() {
	p.plan = must(p.planOf(p.tables))
	order := p.plan.Next.Names()
	slices.SortFunc(p.tables, func(a, b table) int { return slices.Index(order, a.name) - slices.Index(order, b.name) })
	for _, x := range p.tables {
		for _, mode := range []string{"append", "update", "complete"} {
			other := table{x.name + "_" + mode, x.name, maps.Clone(x.options), x.query}
			other.options["mode"] = mode
			if mode == "complete" {
				delete(other.options, "compress_after")
			}
			if mode != fmt.Sprint(p.relation(x).Query.Mode) && p.accepts(other, x) {
				p.tables = append(p.tables, other)
			}
		}
	}
	p.plan = must(p.planOf(p.tables))
}

// splitTimeWeighted gives the time-weighted aggregates a shorter run: they have a row for each hour between shifts.
func (p *project) splitTimeWeighted() *project {
	weighted := func(x table) bool {
		query := p.relation(x).Query.Root
		return plan.WaitsForLater(query) && plan.Period(query) > 0
	}
	other := *p
	other.name += "-weighted"
	other.begins = lastWeek
	other.tables = slices.DeleteFunc(slices.Clone(p.tables), func(x table) bool { return !weighted(x) })
	p.tables = slices.DeleteFunc(p.tables, weighted)
	return &other
}

func (p *project) keepOnly(pattern *regexp.Regexp) {
	wanted := p.plan.Inputs(slices.DeleteFunc(p.names(), func(name string) bool { return !pattern.MatchString(name) }))
	p.tables = slices.DeleteFunc(p.tables, func(x table) bool { return !slices.Contains(wanted, x.name) })
}

func (p *project) names() (names []string) {
	for _, x := range p.tables {
		names = append(names, x.name)
	}
	return names
}

func (p *project) relation(x table) *ddl.Relation { return p.plan.Next.Find(x.name) }

// streams are those that the tables read.
func (p *project) streams() (streams []*ddl.Relation) {
	for _, name := range p.plan.Streams(p.names()) {
		streams = append(streams, p.plan.Next.Find(name))
	}
	return streams
}

var keyOption = regexp.MustCompile(`CREATE STREAM [^;]*OPTIONS \(key '[^']*'`)

func (p *project) schemaFiles(repairs bool) []catalog.File {
	schema := p.schema
	if !repairs {
		schema = keyOption.ReplaceAllString(schema, "$0, late_data 'report'")
	}
	files := []catalog.File{catalog.Text("schema.sql", schema)}
	for _, name := range slices.Sorted(maps.Keys(p.rows)) {
		files = append(files, catalog.Text(name, p.rows[name]))
	}
	return files
}

// edited returns the tables with another time column. One without a time gets another value instead, and one that
// reads a table follows that.
func (p *project) edited() []table {
	tables := slices.Clone(p.tables)
	for i, x := range tables {
		if p.readsTable(x) {
			continue
		}
		for _, query := range edits(x.query, p.relation(x).Schema) {
			if y := (table{x.name, x.recipe, x.options, query}); query != x.query && p.accepts(y, x) {
				tables[i] = y
				break
			}
		}
	}
	return tables
}

func (p *project) readsTable(x table) bool { return slices.ContainsFunc(p.relation(x).Reads, p.has) }

// edits lists edited queries, the preferred one first.
func edits(query string, result *column.Schema) (queries []string) {
	if strings.HasPrefix(query, "SELECT window.start AS") && !strings.Contains(query, "window.end") {
		queries = append(queries, strings.Replace(query, "window.start", "window.end", 1))
	}
	change := func(kind column.Kind, expression string) {
		var columns []string
		for _, f := range result.Fields {
			columns = append(columns, "`"+f.Name+"`")
		}
		if i := slices.IndexFunc(result.Fields, func(f column.Field) bool { return f.Type.Kind == kind }); i >= 0 {
			columns[i] = fmt.Sprintf(expression+" AS %[1]s", columns[i])
			queries = append(queries, "SELECT "+strings.Join(columns, ", ")+" FROM ("+query+")")
		}
	}
	change(column.Timestamp, "%s - INTERVAL 2 MINUTES")
	change(column.Date, "date_add(%s, 1)")
	change(column.BigInt, "%s + 1")
	change(column.Double, "%s + 1")
	change(column.String, "upper(%s)")
	return queries
}
