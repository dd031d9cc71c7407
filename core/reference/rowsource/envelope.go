package rowsource

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"signalbox/engine/column"
	"signalbox/internal/wording"
)

// envelope is a JSON object around the list of rows.
type envelope map[string]json.RawMessage

// These are the names of the envelope fields that describe its list, in the form that plainName returns.
var (
	totalFields = []string{"count", "total", "totalcount", "totalresults", "totalitems", "totalelements", "totalrows",
		"totalsize"}
	nextFields = []string{"next", "nextlink", "nexturl", "nextpage", "nextpageurl", "nextpageuri", "nextrecordsurl",
		"nextcursor", "nexttoken", "nextpagetoken", "continuationtoken", "hasnext", "hasnextpage", "hasmore", "morerecords",
		"truncated", "istruncated", "exceededtransferlimit"}
	// lastFields are false on each page but the last.
	lastFields      = []string{"last", "islast", "lastpage", "islastpage"}
	pageCountFields = []string{"totalpages", "pagecount", "numpages", "lastpage", "pages"}
	// incompleteFields are true if the server has given up on some rows.
	incompleteFields = []string{"incompleteresults", "incomplete", "partial", "ispartial", "timedout"}
	// pagingObjects are the nested objects that may contain such fields.
	pagingObjects = []string{"links", "meta", "pagination", "paging", "metadata", "responsemetadata", "info",
		"page", "pageinfo", "view"}
)

var separators = strings.NewReplacer("_", "", "-", "")

// plainName normalizes the name of a field: it converts it to lower case, and removes _, - and any namespace, as in
// @nextLink, @iot.count and hydra:next.
func plainName(field string) string {
	name := field[strings.LastIndexAny(field, "@.:")+1:]
	return strings.ToLower(separators.Replace(name))
}

func (e envelope) fields() []string { return slices.Sorted(maps.Keys(e)) }

func (e envelope) isGeoJSON() bool { return string(e["type"]) == `"FeatureCollection"` }

// holdsRows reports whether the object is an envelope: it has a nested list or object, and lacks a column of the table.
// It reports false for GeoJSON, and for an object that is itself a row.
func (e envelope) holdsRows(schema *column.Schema) bool {
	if e.isGeoJSON() {
		return false
	}

	fields := e.fields()
	isNested := func(field string) bool { return e[field][0] == '[' || e[field][0] == '{' }
	lacks := func(f column.Field) bool {
		return !slices.ContainsFunc(fields, func(field string) bool {
			joined := strings.Join(strings.Fields(field), "_")
			return strings.EqualFold(strings.TrimSpace(field), f.Name) || strings.EqualFold(joined, f.Name)
		})
	}
	return slices.ContainsFunc(fields, isNested) && slices.ContainsFunc(schema.Fields, lacks)
}

// onlyList returns the name of the envelope's list. It fails unless all other fields are known to describe that list.
func (e envelope) onlyList() (string, error) {
	others := slices.DeleteFunc(e.fields(), func(field string) bool {
		name := plainName(field)
		isLink := name == "next" || name == "previous"
		isTotal := slices.Contains(totalFields, name)
		isAnnotation := strings.HasPrefix(field, "@") || strings.HasPrefix(field, "odata.")
		return e[field][0] != '[' && (isLink || isTotal || isAnnotation)
	})

	if len(others) == 1 && e[others[0]][0] == '[' {
		return others[0], nil
	}
	return "", fmt.Errorf("the response is a JSON object with %s; name its list of rows in the source, as in "+
		"rows: data.items. %s", e.describe(), followedPaging)
}

func (e envelope) describe() string {
	return "the fields " + wording.Shorten(wording.FewOf(e.fields(), 5, len(e)), 3*maxQuoted)
}

// unwrap returns the list at a path such as data.items, or the only list if path is "". It collects the paging fields
// of each object along the path.
func (e envelope) unwrap(path string) (p *page, err error) {
	steps := strings.Split(path, ".")
	if path == "" {
		if steps[0], err = e.onlyList(); err != nil {
			return nil, err
		}
	}

	p = &page{isArray: true}
	for i, field := range steps {
		e.readPaging(p, 0)
		p.next = cmp.Or(p.next, e.linkedPage())

		value := e[field]
		if i == len(steps)-1 && len(value) > 0 && value[0] == '[' {
			p.text = value
			return p, nil
		}
		var inner envelope
		if json.Unmarshal(value, &inner) != nil || inner == nil {
			break
		}
		e = inner
	}

	return nil, fmt.Errorf("the response has no list at %s (the source's rows); that path ends in an object with %s",
		path, e.describe())
}

// maxPagingDepth is deep enough to reach meta.pagination.total.
const maxPagingDepth = 2

// readPaging records in p what e says about other pages. depth is how many pagingObjects enclose e.
func (e envelope) readPaging(p *page, depth int) {
	for _, field := range e.fields() {
		name := plainName(field)
		var inner envelope
		if depth < maxPagingDepth && slices.Contains(pagingObjects, name) && json.Unmarshal(e[field], &inner) == nil {
			inner.readPaging(p, depth+1)
		}

		if slices.Contains(totalFields, name) {
			text := strings.Trim(string(e[field]), `"`)
			total, _ := strconv.Atoi(text)
			p.total = max(p.total, total)
			if text == "0" && name != "count" { // a count may be that of one page
				p.statesNoRows = true
			}
		}
		if slices.Contains(pageCountFields, name) {
			pages, _ := strconv.Atoi(strings.Trim(string(e[field]), `"`))
			p.pages = max(p.pages, pages)
		}
		if slices.Contains(incompleteFields, name) && string(e[field]) == "true" {
			p.incomplete = field
		}
		if field == "@context" || field == "@odata.context" {
			var context string
			if json.Unmarshal(e[field], &context) == nil && strings.Contains(context, "$metadata") { // JSON-LD has @context too
				p.base = context
			}
		}

		if !namesNextPage(name, e[field]) {
			continue
		}
		if link := linkIn(name, e[field]); link != "" {
			p.next = link
		} else {
			p.announced = "the field " + field
		}
	}
}

// templateExpression matches a part of a URI template, such as {&sort}. Without values it expands to nothing (RFC 6570).
var templateExpression = regexp.MustCompile(`\{[?&#/.;][^{}]*\}`)

// linkIn returns the URL in a field that names the next page, or "" if it has a cursor or a flag. name is its plainName.
func linkIn(name string, value json.RawMessage) string {
	var object struct { // as in HAL and JSON:API
		Href      string
		Templated any
	}
	if json.Unmarshal(value, &object) == nil {
		if object.Templated == true {
			return templateExpression.ReplaceAllString(object.Href, "")
		}
		return object.Href
	}

	var text string
	_ = json.Unmarshal(value, &text) // any other form has no URL
	isCursor := strings.HasSuffix(name, "cursor") || strings.HasSuffix(name, "token") || name == "offset"
	if name == "nextlink" || strings.Contains(text, "://") || (isURL(text) && !isCursor) {
		return text
	}
	return ""
}

// plainOffset matches a JSON number, and a string with an integer or a time zone such as +01:00.
var plainOffset = regexp.MustCompile(`^(-?[\d.]+|"[+-]?\d+(:\d\d)*")$`)

// namesNextPage reports whether a field says that another page follows. name is its plainName.
func namesNextPage(name string, value json.RawMessage) bool {
	if slices.Contains(lastFields, name) {
		return string(value) == "false"
	}
	if slices.Contains([]string{"null", "false", "0", `""`}, string(value)) {
		return false
	}
	var link envelope
	if json.Unmarshal(value, &link) == nil && link["href"] != nil {
		return namesNextPage(name, link["href"])
	}
	if name == "offset" { // in Airtable it is a cursor; a number is the start of this page, or a time zone
		return !plainOffset.Match(value)
	}
	return slices.Contains(nextFields, name)
}

// readFeaturePaging records in p what GeoJSON says about further features. WFS and OGC API Features state
// numberMatched, and ArcGIS has a flag in either of two places.
func (e envelope) readFeaturePaging(p *page) {
	p.next = e.linkedPage()
	p.total, _ = strconv.Atoi(string(e["numberMatched"])) // it may be "unknown"

	const flag = "exceededTransferLimit"
	var properties envelope
	_ = json.Unmarshal(e["properties"], &properties) // any other form has no such flag
	if string(e[flag]) == "true" || string(properties[flag]) == "true" {
		p.announced = "the field " + flag
	}
}

// linkedPage returns the URL with the relation next in a list of links, as OGC API Features has one, or "".
func (e envelope) linkedPage() string {
	var links []struct{ Rel, Href string }
	_ = json.Unmarshal(e["links"], &links) // any other form has no such link
	for _, l := range links {
		if l.Rel == "next" {
			return l.Href
		}
	}
	return ""
}

// isURL distinguishes a URL from an opaque cursor.
func isURL(text string) bool {
	return strings.Contains(text, "://") || strings.Contains(text, "?") || strings.HasPrefix(text, "/")
}
