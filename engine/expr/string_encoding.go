package expr

import (
	"net/url"
	"strings"
	"unicode/utf8"

	"signalbox/engine/column"
)

// encodingFunctions lists the functions for collations, URLs, UTF-8 validity and quoting.
func encodingFunctions() []function {
	return []function{
		bound("collation", "str", "text",
			"Collation of a string; always UTF-8 byte order.",
			"collation('a')", "SYSTEM.BUILTIN.UTF8_BINARY",
			func(name string, args []Expr) (Expr, error) {
				return textLiteral("SYSTEM.BUILTIN.UTF8_BINARY"), nil
			}),
		bound("collate", "str any", "text, name",
			"The string; the only collation is UTF8_BINARY.",
			"collate('a', 'UTF8_BINARY')", "a",
			func(name string, args []Expr) (Expr, error) {
				if d, ok := Constant(Fold(args[1])); !ok || !strings.EqualFold(d.S, "UTF8_BINARY") {
					return nil, analysisErr("UNSUPPORTED_FEATURE", "0A000",
						"collate: strings compare by their UTF-8 bytes (UTF8_BINARY); use lower() to ignore case")
				}
				return args[0], nil
			}),
		fn("url_encode", "str", "str",
			"String in application/x-www-form-urlencoded format.",
			"url_encode('a b&c')", "a+b%26c",
			str1(func(s string) string {
				return strings.ReplaceAll(strings.ReplaceAll(url.QueryEscape(s), "%2A", "*"), "~", "%7E")
			})).infallible(),
		fn("url_decode", "str", "str",
			"Inverse of url_encode.",
			"url_decode('a+b%26c')", "a b&c",
			evalURLDecode),
		fn("try_url_decode", "str", "str",
			"url_decode, NULL when malformed.",
			"try_url_decode('%zz')", "NULL",
			nullOnError(true /* try */, evalURLDecode)),
		fn("try_parse_url", "str str str?", "str",
			"parse_url, NULL for what is no URL.",
			"try_parse_url('https://a.org/p?x=1', 'HOST')", "a.org",
			nullOnError(true /* try */, evalParseURL)).infallible(),
		fn("parse_url", "str str str?", "str",
			"Part of a URL: HOST, PATH, QUERY, REF, PROTOCOL, FILE, AUTHORITY or USERINFO.",
			"parse_url('https://a.org/p?x=1', 'QUERY', 'x')", "1",
			evalParseURL),
		fn("is_valid_utf8", "str", "bool",
			"True for valid UTF-8.",
			"is_valid_utf8('Spark')", "true",
			func(a []column.Datum) (column.Datum, *Error) {
				return column.Bool(utf8.ValidString(a[0].S)), nil
			}).infallible(),
		fn("make_valid_utf8", "str", "str",
			"String with invalid bytes replaced by U+FFFD.",
			"make_valid_utf8('Spark')", "Spark",
			str1(func(s string) string { return strings.ToValidUTF8(s, "\uFFFD") })).infallible(),
		fn("quote", "str", "str",
			"String in single quotes.",
			"quote('a')", "'a'",
			str1(func(s string) string { return "'" + strings.ReplaceAll(s, "'", `\'`) + "'" })).infallible(),
	}
}

func evalURLDecode(a []column.Datum) (column.Datum, *Error) {
	s, err := url.QueryUnescape(a[0].S)
	if err != nil {
		return column.NullDatum, runtimeErr("CANNOT_DECODE_URL", "22546",
			"url_decode: %q is malformed; use try_url_decode to get NULL instead", clip(a[0].S))
	}
	return column.Str(s), nil
}

// evalParseURL implements parse_url(url, part, key), where the optional key selects a parameter of the query.
func evalParseURL(a []column.Datum) (column.Datum, *Error) {
	u, err := url.Parse(a[0].S)
	if err != nil {
		return column.NullDatum, runtimeErr("INVALID_URL", "22P02", "parse_url: %q is no URL", clip(a[0].S))
	}

	// opt returns an optional part of the URL, which is NULL if it is empty.
	opt := func(s string) (column.Datum, *Error) { return column.Datum{S: s, Null: s == ""}, nil }

	if len(a) == 3 {
		if a[1].S != "QUERY" {
			return column.NullDatum, nil
		}
		for kv := range strings.SplitSeq(u.RawQuery, "&") {
			if k, v, ok := strings.Cut(kv, "="); ok && k == a[2].S {
				return column.Str(v), nil
			}
		}
		return column.NullDatum, nil
	}

	switch a[1].S {
	case "HOST":
		return opt(u.Hostname())
	case "PATH":
		return column.Str(u.EscapedPath()), nil
	case "QUERY":
		return opt(u.RawQuery)
	case "REF":
		return opt(u.Fragment)
	case "PROTOCOL":
		return opt(u.Scheme)
	case "FILE":
		if u.RawQuery != "" {
			return column.Str(u.EscapedPath() + "?" + u.RawQuery), nil
		}
		return column.Str(u.EscapedPath()), nil
	case "AUTHORITY":
		host := u.Host
		if u.User != nil {
			host = u.User.String() + "@" + host
		}
		return opt(host)
	case "USERINFO":
		if u.User != nil {
			return opt(u.User.String())
		}
	}
	return column.NullDatum, nil
}
