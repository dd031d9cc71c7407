package inline

import (
	"hash/crc32"
	"slices"
	"strings"
	"testing"
)

// A stored function may have any other name, so the list stays as it was at feature level 9.
func TestBuiltInNamesNeverChange(t *testing.T) {
	if sum := crc32.ChecksumIEEE([]byte(strings.Join(builtIn, " "))); sum != 2038854619 || !slices.IsSorted(builtIn) {
		t.Errorf("the list has changed: its checksum is %d", sum)
	}
}
