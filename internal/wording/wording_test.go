package wording

import "testing"

func TestCountsAndLists(t *testing.T) {
	names := []string{"a", "b", "c"}
	for _, c := range [][2]string{
		{Count(0, "row"), "0 rows"},
		{Count(1, "row"), "1 row"},
		{Few(nil, 2), ""},
		{Few(names, 3), "a, b, c"},
		{Few(names, 2), "a, b and 1 more"},
		{FewOf(names, 5, 10), "a, b, c and 7 more"},
	} {
		if c[0] != c[1] {
			t.Errorf("%q, want %q", c[0], c[1])
		}
	}
}

func TestShorten(t *testing.T) {
	for s, want := range map[string]string{"abcd": "abcd", "abcde": "abcd…", "abcä": "abc…", "abäc": "abä…", "a\xffb": "ab"} {
		if got := Shorten(s, 4); got != want {
			t.Errorf("%q: %q, want %q", s, got, want)
		}
	}
}
