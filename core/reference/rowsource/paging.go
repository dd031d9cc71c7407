package rowsource

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/internal/routine"
)

// MaxPages bounds the pages of one poll.
const MaxPages = 100_000

// maxSamePages is how many identical pages in a row end a poll, whose links might otherwise go on for ever. A server
// that filters may send a few empty pages.
const maxSamePages = 100

// followedPaging is the last sentence of the errors about responses that may have further pages.
const followedPaging = `Link: rel="next", @odata.nextLink and a URL in next are followed, but other kinds of paging are not`

// onlyFirstPage is the remedy for a URL that limits its rows on purpose.
const onlyFirstPage = "if you want only the first page, give the source first_page: true"

// page holds the rows of one response, and what the response says about the other pages.
type page struct {
	text    []byte // CSV or JSON, in UTF-8
	isArray bool   // text is a JSON array
	hadBOM  bool   // the body began with a byte order mark

	next  string // the URL of the next page, as the server wrote it; "" if there is none
	total int    // the rows of all pages, as the server states them; 0 if it does not
	// statesNoRows distinguishes a stated total of 0 from a missing total.
	statesNoRows bool
	// announced names a field or a header that says that a page follows, but has no URL. It is "" if there is
	// none.
	announced string
	// base is the context URL of OData, against which a relative next is resolved. It is "" if there is none.
	base string
	// pages is the number of pages, as the server states it; 0 if it does not.
	pages int
	// incomplete is the name of a field of the body that says that rows are left out of every page, or "".
	incomplete string
	// mayBeCut says that the server has named a range of rows, and no total.
	mayBeCut bool
}

// asWholeTable returns a copy of the page without what it says about other pages.
func (p *page) asWholeTable() *page {
	return &page{text: p.text, isArray: p.isArray, hadBOM: p.hadBOM}
}

// fetchPages follows the links to the last page.
func (d *httpDriver) fetchPages(ctx context.Context, r Request) (pages []*page, err error) {
	visited := map[string]bool{}
	for u := d.url; u != nil; {
		if len(pages) == MaxPages {
			return nil, fmt.Errorf("the response has more than %d pages (MaxPages); ask for larger pages in url", MaxPages)
		}
		if visited[u.String()] {
			return nil, fmt.Errorf("page %d links back to an earlier page", len(pages))
		}
		visited[u.String()] = true
		if isRepeating(pages) {
			return nil, fmt.Errorf("%d pages in a row are the same or empty, and each links to another; let the server "+
				"state its exact total, or ask for all rows in url and give the source first_page: true", maxSamePages)
		}

		var p *page
		p, u, err = d.fetchPageWithinLimit(ctx, u, r, len(pages) > 0 || r.Confirms)
		if err != nil && len(pages) > 0 {
			return nil, fmt.Errorf("page %d: %w; %s", len(pages)+1, err, onlyFirstPage)
		}
		if err != nil {
			return nil, err
		}
		pages = append(pages, p)
		if isPastTheEnd(pages) {
			break
		}
	}
	return pages, nil
}

// fetchPageWithinLimit is fetchPage. With mayPause, it waits for a rate limit, because a poll that began again would
// reach the same limit.
func (d *httpDriver) fetchPageWithinLimit(ctx context.Context, u *url.URL, r Request, mayPause bool) (*page, *url.URL, error) {
	backoff := routine.Backoff{First: time.Second, Max: time.Minute}
	for {
		p, next, err := d.fetchPage(ctx, u, r)
		refusal, isRefused := errors.AsType[*Refusal](err)
		if !isRefused || !refusal.isRateLimit || !mayPause {
			return p, next, err
		}
		if !r.clock.pause(ctx, max(refusal.RetryAfter, backoff.Next())) {
			return nil, nil, fmt.Errorf("%w, and a poll waits for at most %s (MaxPaused)", err, MaxPaused)
		}
	}
}

// isRepeating reports whether the last maxSamePages pages all have the same text.
func isRepeating(pages []*page) bool {
	if len(pages) < maxSamePages {
		return false
	}
	latest := pages[len(pages)-maxSamePages:]
	return !slices.ContainsFunc(latest, func(p *page) bool { return !bytes.Equal(p.text, latest[0].text) })
}

// isPastTheEnd reports whether the last page is empty, and the pages have as many rows as it states. Its link must then
// be ignored, because CKAN links from one empty page to the next for ever.
func isPastTheEnd(pages []*page) bool {
	last := pages[len(pages)-1]
	isEmpty := last.isArray && len(bytes.Trim(last.text, "[] \t\r\n")) == 0
	if !isEmpty {
		return false
	}
	if last.total == 0 {
		return last.statesNoRows && len(pages) == 1
	}

	rows := 0
	for _, p := range pages {
		var list []struct{}
		_ = json.Unmarshal(p.text, &list) // readPages reports a text that is not a list of rows
		rows += len(list)
	}
	return rows >= last.total
}

// fetchPage returns a page, and the URL of the next one or nil.
func (d *httpDriver) fetchPage(ctx context.Context, u *url.URL, r Request) (*page, *url.URL, error) {
	resp, err := d.get(ctx, u, acceptRows, r)
	if err != nil {
		return nil, nil, err
	}
	p, err := pageOf(resp, d.config.Rows, r.Schema)

	// PostgREST writes no header line if its CSV has no rows. Ask again for JSON, in which it sends an empty list.
	if errors.Is(err, errBlank) && d.headers.Get("Accept") == "" {
		if again, failed := d.get(ctx, u, acceptJSON, r); failed == nil {
			resp = again
			p, err = pageOf(resp, d.config.Rows, r.Schema)
		}
	}
	if err != nil {
		return nil, nil, err
	}

	p.readHeaders(resp)
	if p.incomplete != "" {
		return nil, nil, fmt.Errorf("the field %s says that the server has left rows out", p.incomplete)
	}
	if d.config.FirstPage {
		return p.asWholeTable(), nil, nil
	}

	if p.next == "" && p.announced != "" {
		return nil, nil, fmt.Errorf("%s announces a next page, but has no URL; ask for larger pages in url, "+
			"or %s. %s", p.announced, onlyFirstPage, followedPaging)
	}
	if p.next == "" {
		return p, nil, nil
	}

	escaped := strings.ReplaceAll(p.next, " ", "%20") // net/url leaves spaces in a query

	// Behind a proxy, the context URL often names the inner server. A link that is only a query cannot mean $metadata.
	base, err := resp.url.Parse(p.base)
	if err != nil || !sameOrigin(base, resp.url) || strings.HasPrefix(p.next, "?") {
		base = resp.url
	}
	next, err := base.Parse(escaped)
	if err != nil { // err is dropped because it quotes the URL
		return nil, nil, errors.New("the link to the next page is not a valid URL")
	}
	if !sameOrigin(next, d.url) && !sameOrigin(next, resp.url) {
		return nil, nil, fmt.Errorf("the link to the next page leads to another origin, %s://%s, so it is not followed; "+
			"if the server is behind a proxy, give it its public address; %s", next.Scheme, next.Host, onlyFirstPage)
	}
	return p, next, nil
}

// These are the headers in which APIs state the number of all rows, and of all pages.
var (
	totalHeaders     = []string{"X-Total", "X-Total-Count", "X-WP-Total"}
	pageCountHeaders = []string{"X-Total-Pages", "X-WP-TotalPages"}
)

// readHeaders adds what the headers of the page's response say about the other pages.
func (p *page) readHeaders(resp *response) {
	h := resp.header
	if link := nextLink(h, resp.url); link != "" {
		p.next = link
		p.base = ""
	}
	if h.Get("X-Next-Page") != "" {
		p.announced = "the header X-Next-Page"
	}

	for _, name := range pageCountHeaders {
		pages, _ := strconv.Atoi(strings.TrimSpace(h.Get(name)))
		p.pages = max(p.pages, pages)
	}

	for _, name := range totalHeaders {
		total, _ := strconv.Atoi(strings.TrimSpace(h.Get(name)))
		p.total = max(p.total, total)
	}
	total, isStated := rangeTotal(h)
	p.total = max(p.total, total)
	p.mayBeCut = !isStated && rowRange.MatchString(h.Get("Content-Range"))
}

// rowRange matches a Content-Range that counts rows, such as 0-99/250 or items 0-99/*. Group 1 is the unit, if there is
// one, and group 2 is the total or *.
var rowRange = regexp.MustCompile(`^(?:([\w-]+)[ =])?(?:\d+-\d+|\*)/(\d+|\*)$`)

// rangeTotal returns the total number of rows in a Content-Range. A range that counts bytes says nothing about rows,
// and gives a stated total of 0.
func rangeTotal(h http.Header) (total int, isStated bool) {
	m := rowRange.FindStringSubmatch(h.Get("Content-Range"))
	if m == nil {
		return 0, false
	}
	if strings.EqualFold(m[1], "bytes") {
		return 0, true
	}
	total, err := strconv.Atoi(m[2])
	return total, err == nil
}

var (
	// link matches one value of a Link header (RFC 8288), such as </rows?page=2>; rel="next". Group 1 is the URL, and
	// group 2 has the parameters, whose strings may have commas.
	link = regexp.MustCompile(`<([^>]*)>((?:"(?:[^"\\]|\\.)*"|[^",])*)`)
	// parameter matches one parameter. Group 1 is its name. The value is in group 2 if it is quoted, and else in group
	// 3.
	parameter = regexp.MustCompile(`;\s*([\w*-]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^;\s]*))`)
)

// nextLink returns the URL with the relation next, or "". As RFC 8288 says, only the first rel of a link counts, and a
// link whose anchor is another resource than the page says nothing about the page.
func nextLink(h http.Header, page *url.URL) string {
	for _, l := range link.FindAllStringSubmatch(strings.Join(h.Values("Link"), ","), -1) {
		first := map[string]string{}
		for _, p := range slices.Backward(parameter.FindAllStringSubmatch(l[2], -1)) {
			first[strings.ToLower(p[1])] = p[2] + p[3] // at most one of them is not empty
		}

		anchor, err := page.Parse(first["anchor"])
		isOfPage := err == nil && sameOrigin(anchor, page) && anchor.RequestURI() == page.RequestURI() && anchor.Fragment == page.Fragment
		if isOfPage && slices.Contains(strings.Fields(strings.ToLower(first["rel"])), "next") {
			return l[1]
		}
	}
	return ""
}

// checkTotal returns an error if there are fewer rows or pages than any page has stated. It uses the highest total: if the total
// drops from one page to the next, rows may have moved to a page that was already read.
func checkTotal(pages []*page, rows int, r Request) error {
	total := 0
	count := 0
	for _, p := range pages {
		total = max(total, p.total)
		count = max(count, p.pages)
	}

	if total > rows {
		return fmt.Errorf("the server states a total of %d rows, but has sent %d; ask for larger pages in url, or %s. %s",
			total, rows, onlyFirstPage, followedPaging)
	}

	if count > len(pages) {
		return fmt.Errorf("the server states %d pages, but has linked to only %d; ask for larger pages in url, or %s. %s",
			count, len(pages), onlyFirstPage, followedPaging)
	}

	if last := pages[len(pages)-1]; last.mayBeCut && total == 0 {
		r.found.advise("The server sends a Content-Range without a total, so a response that it has cut off would look " +
			"complete. For PostgREST, add headers: {Prefer: count=exact, Accept: application/json} to the source.")
	}
	return nil
}
