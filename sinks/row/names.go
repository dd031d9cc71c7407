package row

import (
	"fmt"
	"hash/fnv"
	"strings"
	"unicode/utf8"
)

// Short makes a name fit into most bytes, and keeps different ones different.
func Short(name string, most int) string {
	if len(name) <= most {
		return name
	}
	h := fnv.New32a()
	h.Write([]byte(name))
	cut := most - len("_12345678")
	for !utf8.RuneStart(name[cut]) {
		cut--
	}
	return fmt.Sprintf("%s_%08x", name[:cut], h.Sum32())
}

// Plain makes a name of letters, digits and underscores for places that take little else: every other byte becomes -XX.
func Plain(name string, most int) string {
	var b strings.Builder
	for i := range len(name) {
		switch c := name[i]; {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '_':
			b.WriteByte(c)
		default:
			fmt.Fprintf(&b, "-%02X", c)
		}
	}
	return Short(b.String(), most)
}

// ArchiveFolder names the folder of a stream in the archive.
func ArchiveFolder(stream string) string {
	const most = 200
	return Plain(strings.ToLower(stream), most)
}
