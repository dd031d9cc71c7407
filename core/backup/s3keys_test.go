package backup

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
)

func TestAWebIdentityIsUsedWithoutKeys(t *testing.T) {
	sts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
			<AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>%s/%s</AccessKeyId>
			<Expiration>2001-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleWithWebIdentityResult>
			</AssumeRoleWithWebIdentityResponse>`, r.FormValue("RoleArn"), r.FormValue("WebIdentityToken"))
	}))
	defer sts.Close()
	file := filepath.Join(t.TempDir(), "token")
	for name, value := range map[string]string{"AWS_ENDPOINT_URL_STS": sts.URL, "AWS_ROLE_ARN": "role",
		"AWS_WEB_IDENTITY_TOKEN_FILE": file, "AWS_SHARED_CREDENTIALS_FILE": file + ".absent",
		"AWS_ACCESS_KEY_ID": "", "AWS_ACCESS_KEY": ""} {
		t.Setenv(name, value)
	}
	keys, err := findKeys("b", "")
	if err != nil {
		t.Fatal(err)
	}
	for _, token := range []string{"first", "rotated"} {
		if err := os.WriteFile(file, []byte(token+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if v, err := keys.GetWithContext(nil); err != nil || v.AccessKeyID != "role/"+token {
			t.Errorf("%s: %q, %v", token, v.AccessKeyID, err)
		}
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "static")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "s")
	if keys, err = findKeys("b", ""); err != nil {
		t.Fatal(err)
	}
	if v, _ := keys.GetWithContext(nil); v.AccessKeyID != "static" {
		t.Errorf("the identity overrides static keys: %q", v.AccessKeyID)
	}
}
