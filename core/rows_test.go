package core_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"signalbox/core/api"
	"signalbox/core/auth"
	"signalbox/core/catalog"
	"signalbox/core/client"
	"signalbox/core/client/admin"
)

func TestPeopleEditRowsAtAFollower(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, nil)
	m := c.members[(slices.Index(c.members, c.leader())+1)%3]
	c.apply(m, "a.sql", `CREATE TABLE limits (id STRING, celsius DOUBLE, n INT) OPTIONS (key 'id', editable 'true');
		CREATE TABLE shops (id STRING, shop STRING) OPTIONS (key 'id', editable 'true'); CREATE TABLE file (id STRING);`)
	c.apply(m, "a.yaml", "scopes: [{name: shop, members: {table: shops, by: shop, key: id}, rows: {limits: id}}]")
	tokens := map[string]string{}
	for name, role := range map[string]auth.Role{"ann": auth.Operate, "bob": auth.Operate, "root": auth.Admin,
		"guest": auth.Read, "north": "scope:shop=north"} {
		made, err := admin.New(m.cfg.Listen).CreateToken(t.Context(), api.TokenRequest{Name: name, Role: role})
		if err != nil {
			t.Fatal(err)
		}
		tokens[name] = made.Secret
	}
	send := func(who, path, body string) string {
		req, _ := http.NewRequest(http.MethodPost, "http://"+m.cfg.Listen+path, strings.NewReader(body))
		who, origin, _ := strings.Cut(who, " from ")
		req.Header.Set("Authorization", "Bearer "+tokens[who])
		req.Header.Set("Origin", origin)
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			return err.Error()
		}
		defer res.Body.Close()
		answer, _ := io.ReadAll(res.Body)
		return fmt.Sprint(res.StatusCode, " ", string(answer))
	}
	const f7 = `"table": "limits", "key": {"id": "F7"}, `
	const member = `"table": "shops", "key": {"id": "F7"}, "set": {"shop": "north"}`
	for _, step := range [][4]string{
		{"ann", f7 + `"set": {"Celsius": "NaN", "n": 0}`, "200", "added"},
		{"bob", f7 + `"set": {"celsius": -1}`, "409", "already has celsius = NaN (last edited by ann at 20"},
		{"ann", f7 + `"set": {"celsius": -18}, "old": {"celsius": "NaN"}`, "200", "changed"},
		{"bob", f7 + `"set": {"celsius": -1}, "old": {"celsius": "NaN"}`, "409", "now has celsius = -18.0"},
		{"bob", f7 + `"delete": true, "old": {"celsius": null}`, "409", "now has celsius = -18.0"},
		{"bob", f7 + `"set": {"celsius": -18}, "overwrite": true`, "200", "unchanged"},
		{"bob", f7 + `"set": {"celsius": -18}`, "200", "unchanged"},
		{"bob", f7 + `"delete": true`, "409", "already has celsius = -18.0, n = 0"},
		{"bob", f7 + `"delete": true, "old": {"n": 0}`, "409", "already has celsius = -18.0 ("},
		{"bob", f7 + `"set": {"celsius": -1}, "old": {"n": 0}`, "409", "already has celsius = -18.0 ("},
		{"bob", f7 + `"set": {"celsius": "cold"}, "overwrite": true`, "400", "column celsius"},
		{"bob", f7 + `"set": {"n": 1.5}, "overwrite": true`, "400", "column n"},
		{"bob", f7 + `"set": {"colour": 1}, "overwrite": true`, "400", "only id, celsius, n"},
		{"bob", f7 + `"set": {"id": "F8"}, "overwrite": true`, "400", "part of the key"},
		{"bob", `"table": "limits", "key": {"id": null}`, "400", "each column of its key"},
		{"bob", `"table": "limits", "key": {"id": "F8"}, "old": {"n": 1}`, "409", "no longer exists"},
		{"bob", `"table": "file", "key": {"id": "F7"}`, "400", "file"},
		{"bob", `"table": "missing", "key": {"id": "F7"}`, "404", "missing"},
		{"ann", member, "403", "needs the role admin"},
		{"root", member, "200", "added"},
		{"guest", f7 + `"delete": true, "overwrite": true`, "403", "needs operate"},
		{"north", f7 + `"delete": true, "overwrite": true`, "403", "needs operate"},
		{"ann from http://other.example", f7 + `"delete": true, "overwrite": true`, "403", "another site"},
	} {
		var got string
		c.poll("an answer", func() bool { // on a busy machine another node may come to lead
			got = send(step[0], api.RowsPath, "{"+step[1]+"}")
			return !strings.HasPrefix(got, "503") && !strings.HasPrefix(got, "504")
		})
		if !strings.HasPrefix(got, step[2]) || !strings.Contains(got, step[3]) {
			t.Errorf("%q: %s", step, got)
		}
	}

	for _, step := range [][3]string{
		{"guest", "limits", "needs operate"},
		{"north", "limits", "needs operate"},
		{"ann", "shops", "needs the role admin"},
		{"ann", "limits", "<nil>"},
		{"root", "shops", "<nil>"},
	} {
		tokenFile := filepath.Join(t.TempDir(), "token")
		if err := os.WriteFile(tokenFile, []byte(tokens[step[0]]), 0o600); err != nil {
			t.Fatal(err)
		}
		as := admin.NewWith(m.cfg.Listen, client.Access{TokenFile: tokenFile})
		_, err := as.LoadRows(t.Context(), api.RowLoad{Table: step[1], File: catalog.Text("a.csv", "id\nF7\n")})
		if !strings.Contains(fmt.Sprint(err), step[2]) {
			t.Errorf("rows load %q: %v", step, err)
		}
	}
	for who, want := range map[string]string{"guest": "needs operate", "north": "needs operate", "ann": "has no source"} {
		if got := send(who, api.PollPath, `{"table": "limits"}`); !strings.Contains(got, want) {
			t.Errorf("rows poll by %s: %s", who, got)
		}
	}

	var wg sync.WaitGroup
	var saved atomic.Int32
	for i := range 9 {
		wg.Go(func() {
			edit := json.RawMessage(fmt.Sprintf(`{%s"set": {"n": %d}, "old": {"n": 0}}`, f7, i+1))
			if status, answer := c.post(c.members[i%3], api.RowsPath, edit); status == http.StatusOK {
				saved.Add(1)
			} else if status != http.StatusConflict {
				t.Errorf("%d %s", status, answer)
			}
		})
	}
	wg.Wait()
	send("bob", api.RowsPath, "{"+f7+`"delete": true, "overwrite": true}`)
	changes, err := c.query(m, "SELECT _changed_by, _change_type, celsius FROM `limits$changes` "+
		"WHERE _change_type <> 'update_preimage' ORDER BY _commit_version")
	const want = "[[ann insert NaN] [ann update_postimage -18] [admin.key update_postimage -18] [bob delete -18]]"
	if got := strings.ReplaceAll(fmt.Sprint(changes.Rows), ".0", ""); got != want || saved.Load() != 1 {
		t.Errorf("%d concurrent edits were saved: %s %v", saved.Load(), got, err)
	}
}
