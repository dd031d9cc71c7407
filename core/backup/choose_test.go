package backup

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// keep writes a backup that says this of itself.
func keep(t *testing.T, in Place, a About) (name string) {
	t.Helper()
	dir, out := t.TempDir(), bytes.Buffer{}
	if err := os.WriteFile(filepath.Join(dir, "state"), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := Write(&out, a, nil, dir, "state"); err != nil {
		t.Fatal(err)
	}
	name = Name(a.Cluster, a.Time)
	if _, err := Save(t.Context(), in, name, &out); err != nil {
		t.Fatal(err)
	}
	return name
}

// The log says what is newest, whatever the clock was, and a cluster that was restored is still the same shop.
func TestTheNewestOfAShop(t *testing.T) {
	where := t.TempDir()
	in, _, err := At(where)
	if err != nil {
		t.Fatal(err)
	}
	for i, a := range []About{
		{Cluster: "a1", Index: 100, Time: made},
		{Cluster: "a1", Index: 200, Time: made.Add(200 * 24 * time.Hour)},      // the clock was ahead
		{Cluster: "a1", Index: 300, Time: made.Add(-9 * 365 * 24 * time.Hour)}, // and behind
		{Cluster: "a1", Index: 400, Time: made.Add(time.Hour)},
		{Cluster: "a2", Was: "a1", Index: 450, Time: made.Add(2 * time.Hour)},
		{Cluster: "a3", Was: "a2", Index: 500, Time: made.Add(3 * time.Hour)},
	} {
		want := keep(t, in, a)
		if _, name, err := Find(t.Context(), where); name != want || err != nil {
			t.Errorf("after backup %d the newest is %s, want %s: %v", i, name, want, err)
		}
	}
	broken := Name("a3", made.Add(4*time.Hour))
	if err := os.WriteFile(filepath.Join(where, broken), []byte("half a file"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := Find(t.Context(), where); err == nil || !strings.Contains(err.Error(), broken) {
		t.Errorf("the newest is damaged, and an older one is taken without a word: %v", err)
	}
}

// Somebody tries a backup on a laptop, which then saves to the same folder: nobody can know whose data is wanted.
func TestACopyThatGoesOnBesideTheShop(t *testing.T) {
	where := t.TempDir()
	in, _, err := At(where)
	if err != nil {
		t.Fatal(err)
	}
	keep(t, in, About{Cluster: "a1", Index: 100, Time: made})
	keep(t, in, About{Cluster: "a2", Was: "a1", Index: 150, Time: made.Add(time.Hour), Host: "laptop"})
	if _, name, err := Find(t.Context(), where); err != nil || !strings.Contains(name, "a2") {
		t.Errorf("the restored one continues alone: %s, %v", name, err)
	}
	keep(t, in, About{Cluster: "a1", Index: 300, Time: made.Add(2 * time.Hour)})
	if _, name, err := Find(t.Context(), where); err == nil || !strings.Contains(err.Error(), "2 clusters") || !strings.Contains(err.Error(), "laptop") {
		t.Errorf("both go on, and %s is taken: %v", name, err)
	}
}

// Two shops keep their backups in one folder: nobody gets the data of the other without having said so.
func TestTwoShopsInOneFolder(t *testing.T) {
	where := t.TempDir()
	in, _, err := At(where)
	if err != nil {
		t.Fatal(err)
	}
	keep(t, in, About{Cluster: "a1", Index: 100, Time: made, Node: "core1", Host: "till", Folder: "/srv/bakery", Agents: []string{"oven"}})
	mine := keep(t, in, About{Cluster: "b1", Index: 7, Time: made.Add(time.Hour), Node: "core1", Host: "till", Folder: "/srv/cafe"})
	_, _, err = Find(t.Context(), where)
	for _, want := range []string{"2 clusters", "/srv/bakery on till, agents oven", "/srv/cafe on till", where + "/signalbox-a1-"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if _, name, err := Find(t.Context(), filepath.Join(where, mine)); name != mine || err != nil {
		t.Errorf("one that is named: %s, %v", name, err)
	}
}

// A folder that was there is not made anew on the disk that the backups are for.
func TestADiskThatIsNotMounted(t *testing.T) {
	data, nas := t.TempDir(), filepath.Join(t.TempDir(), "nas")
	in, _, err := At(nas)
	if err != nil {
		t.Fatal(err)
	}
	step := func(what, want string) {
		t.Helper()
		if err := mounted(in, data); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", what, err, want)
		}
	}
	step("the first backup makes the folder", "")
	keep(t, in, About{Cluster: "a1", Index: 1, Time: made})
	step("it is there", "")
	if err := os.Rename(nas, nas+".away"); err != nil {
		t.Fatal(err)
	}
	step("it is gone", "mount its disk")
	if err := os.Rename(nas+".away", nas); err != nil {
		t.Fatal(err)
	}
	step("it is back", "")
	if err := os.WriteFile(filepath.Join(data, seenFile), []byte(`{"to": "`+nas+`", "apart": true}`), 0o600); err != nil {
		t.Fatal(err)
	}
	step("only the empty folder under the disk is there", "was on another one")
	if err := os.Remove(filepath.Join(data, seenFile)); err != nil {
		t.Fatal(err)
	}
	step("somebody wants it so", "")
}
