package core

import (
	"crypto/sha256"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestADeclaredSecretIsReread(t *testing.T) {
	path := filepath.Join(t.TempDir(), "secret")
	c := Config{Tokens: []DeclaredToken{{Name: "ci", Role: "admin", Secret: "file:" + path}}}
	for length, valid := range map[int]bool{0: false, 31: false, 32: true, 200: true, 201: false} {
		secret := strings.Repeat("x", length)
		if err := os.WriteFile(path, []byte(secret+"\r\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		usable, errs := c.declaredTokens()
		works := len(usable) == 1 && usable[0].Hash == sha256.Sum256([]byte(secret))
		if works != valid || (errs == nil) != valid {
			t.Errorf("%d characters: %v, %v", length, usable, errs)
		}
	}
}
