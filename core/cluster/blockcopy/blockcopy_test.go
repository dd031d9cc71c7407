package blockcopy

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyDifferingBlocksAreSent(t *testing.T) {
	path := filepath.Join(t.TempDir(), "copy")
	remote := make([]byte, 5*blockBytes+100)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(remote)
	exchange := func(link func([]byte) []byte) (int64, error) {
		digests, err := Digests(t.Context(), path)
		if err != nil {
			t.Fatal(err)
		}
		var sent bytes.Buffer
		if err := Send(&sent, bytes.NewReader(remote), int64(len(remote)), digests); err != nil {
			t.Fatal(err)
		}
		return Target{path, int64(len(remote)), func(int64) {}}.Patch(bytes.NewReader(link(sent.Bytes())))
	}
	expect := func(what string, want int64) {
		t.Helper()
		changed, err := exchange(bytes.Clone)
		local, _ := os.ReadFile(path)
		if err != nil || changed != want || !bytes.Equal(local, remote) {
			t.Fatalf("%s: %d bytes sent, want %d; equal %t; %v", what, changed, want, bytes.Equal(local, remote), err)
		}
	}
	if _, err := exchange(func(b []byte) []byte { return b[:len(b)/2] }); err == nil {
		t.Fatal("half a copy was accepted")
	}
	if _, err := exchange(func(b []byte) []byte { b[1000]++; return b }); err == nil {
		t.Fatal("a corrupt block was accepted")
	}
	expect("resumed", 3*blockBytes+100)
	expect("unchanged", 0)
	remote[blockBytes]++
	expect("edited", blockBytes)
	remote = append(remote, 1)
	expect("grown", 101)
	remote = remote[:2*blockBytes]
	expect("shrunk", 0)
}
