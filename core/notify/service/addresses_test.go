package service_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"signalbox/core/notify/service"
)

// The library parses these parameters, and has renamed some of them between its releases.
func TestParametersOfAddressesChooseTheURL(t *testing.T) {
	const workflow = "https://prod-23.westeurope.logic.azure.com/workflows/1/triggers/manual/paths/invoke?sig=x"
	for address, want := range map[string]string{
		"teams://?host=" + url.QueryEscape(workflow): workflow,
		"discord://token@123?thread_id=7":            "https://discord.com/api/webhooks/123/token?thread_id=7",
		"ntfy://push.example/cold":                   "https://push.example/cold",
		"ntfy://push.example/cold?scheme=http":       "http://push.example/cold",
		"ntfy://push.example/cold?disabletls=yes":    "http://push.example/cold",
	} {
		var got string
		server := mock(func(r request) (int, http.Header, string, error) {
			got = r.URL.String()
			return http.StatusOK, nil, `{}`, nil
		})
		if _, err := service.New(server).Send(t.Context(), address, message("warm")); err != nil || got != want {
			t.Errorf("%s went to %q, want %s: %v", address, got, want, err)
		}
	}
}

func TestTeamsAddressesWithoutAWorkflowAreRefused(t *testing.T) {
	for _, address := range []string{"teams://", "teams://group@tenant/alt/owner/extra?host=example.webhook.office.com"} {
		if service.Check(address) == nil {
			t.Errorf("%s is accepted", address)
		}
	}
}

func TestNothingIsSentIfAParameterWouldBeIgnored(t *testing.T) {
	for address, parameter := range map[string]string{
		"pushover://shoutrrr:token@user?priority=1":  "EncryptionKey=" + strings.Repeat("ab", 32),
		"telegram://12345:token@telegram?chats=-100": "apiurl=https://bots.example",
		"ntfy://push.example/cold?priority=5":        "token=tk_secret",
		"discord://token@123?username=box":           "mentions=everyone",
	} {
		if err := service.Check(address); err != nil {
			t.Errorf("%s: %v", address, err)
		}

		address += "&" + parameter
		server := mock(func(r request) (int, http.Header, string, error) {
			t.Errorf("%s went to %s", address, r.URL)
			return http.StatusOK, nil, `{"ok":true}`, nil
		})
		_, err := service.New(server).Send(t.Context(), address, message("warm"))
		if err == nil || service.Check(address) == nil {
			t.Errorf("%s is accepted", address)
		}
	}
}
