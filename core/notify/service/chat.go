package service

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/discord"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/signal"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/slack"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/teams"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/telegram"

	"signalbox/internal/httpcall"
)

// The length limits of the chat services, in characters.
const (
	telegramText    = 4096
	telegramCaption = 1024 // below a picture
	slackText       = 4000 // Slack's recommendation; it truncates at 40,000
	discordTitle    = 256
	discordText     = 4096
	teamsText       = 8000 // a message has at most 28 KB, and the JSON for each line takes some of that
)

// parsesMarkup reports whether an address makes the service parse markup in the text. The service then refuses invalid
// markup.
func parsesMarkup(u *url.URL) bool {
	return u.Scheme == "telegram" && strings.Contains(strings.ToLower(u.RawQuery), "parsemode")
}

// telegramRequest follows core.telegram.org/bots/api: sendMessage, sendPhoto.
func telegramRequest(s *telegram.Service, m Message) (*request, error) {
	c := s.Config
	chat, thread, _ := strings.Cut(c.Chats[0], ":")
	form := url.Values{"chat_id": {chat}, "disable_notification": {strconv.FormatBool(!c.Notification)}}
	if thread != "" {
		form.Set("message_thread_id", thread)
	}
	if c.ParseMode != telegram.ParseModeNone && !m.plain {
		form.Set("parse_mode", c.ParseMode.String())
	}

	r := &request{url: "https://api.telegram.org/bot" + c.Token, body: form, checkBody: expectOK}
	text := m.Title + "\n" + m.Text
	if m.Picture != nil && charactersOf(text) <= telegramCaption {
		form.Set("caption", text)
		r.url = r.url + "/sendPhoto"
		r.file = "photo"
		r.picture = m.Picture
		return r, nil
	}

	form.Set("text", m.fit(text, telegramText, charactersOf))
	form.Set("disable_web_page_preview", strconv.FormatBool(!c.Preview))
	r.url += "/sendMessage"
	return r, nil
}

// expectOK checks for the response {"ok": true} of Telegram and Slack. Slack reports errors in the body, with status 200.
func expectOK(answer []byte) error {
	var says struct {
		OK    bool   `json:"ok"`
		Error string `json:"error"`
	}
	switch err := json.Unmarshal(answer, &says); {
	case err != nil || (!says.OK && says.Error == ""):
		return errIntercepted(answer)
	case says.OK:
		return nil
	}

	transient := []string{
		"ratelimited", "rate_limited", "internal_error", "fatal_error",
		"service_unavailable", "request_timeout", "team_added_to_org",
	}
	return &Failure{Why: "it answered " + says.Error, Final: !slices.Contains(transient, says.Error)}
}

var slackMarks = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

// slackRequest follows api.slack.com/messaging/webhooks, and chat.postMessage for the token of a bot.
func slackRequest(u *url.URL, m Message) (*request, error) {
	s, err := initService[slack.Service](slackKey(u))
	if err != nil {
		return nil, err
	}

	c := s.Config
	text := slackMarks.Replace(m.fit(m.Title+"\n"+m.Text, slackText, charactersOf))
	body := map[string]any{"text": text, "mrkdwn": false}
	if c.Color != "" {
		title, rest, _ := strings.Cut(text, "\n")
		body["text"] = title
		body["attachments"] = []map[string]string{{"color": c.Color, "text": rest, "fallback": rest}}
	}

	icon := "icon_emoji"
	if strings.HasPrefix(c.Icon, "http") {
		icon = "icon_url"
	}
	optional := map[string]string{"username": c.BotName, icon: c.Icon, "thread_ts": c.ThreadTS}
	for key, value := range optional { // unordered: into another map
		if value != "" {
			body[key] = value
		}
	}

	if !c.Token.IsAPIToken() {
		return &request{url: c.Token.WebhookURL(), body: body, checkBody: expectNoHTML}, nil
	}
	body["channel"] = c.Channel
	return &request{
		url:       "https://slack.com/api/chat.postMessage",
		headers:   map[string]string{"Authorization": c.Token.Authorization()},
		body:      body,
		checkBody: expectOK,
	}, nil
}

// slackKey converts a webhook key as Slack shows it, T…/B…/X… or the whole URL, to the form T…-B…-X… that the library
// expects.
func slackKey(u *url.URL) *url.URL {
	key, both := u.User.Password()
	if !both {
		return u
	}

	out := *u
	key = strings.TrimPrefix(key, "https://hooks.slack.com/services/")
	out.User = url.UserPassword(u.User.Username(), strings.ReplaceAll(strings.Trim(key, "/"), "/", "-"))
	return &out
}

// teamsRequest sends to the Workflows URL in the parameter host of a teams:// address.
func teamsRequest(s *teams.Service, m Message) (*request, error) {
	if s.Config.Host == "" {
		return nil, &Failure{Final: true, Why: "the teams address has no webhook: put the Workflows URL into a secret, and name that instead"}
	}
	return teamsCard(s.Config.Host, m), nil
}

// workflowRequest sends to a Teams Workflows URL, which has the prefix "teams+".
func workflowRequest(u *url.URL, m Message) (*request, error) {
	return teamsCard(strings.TrimPrefix(u.String(), "teams+"), m), nil
}

// teamsCard follows learn.microsoft.com: "Create incoming webhooks with Workflows". A webhook takes an Adaptive
// Card.
func teamsCard(address string, m Message) *request {
	type object = map[string]any
	body := []object{{"type": "TextBlock", "text": noMarkdown(m.Title), "weight": "bolder", "size": "medium", "wrap": true}}
	for line := range strings.SplitSeq(m.fit(m.Text, teamsText, charactersOf), "\n") {
		if line != m.Link {
			body = append(body, object{"type": "TextBlock", "text": noMarkdown(line), "wrap": true, "spacing": "none"})
		}
	}

	card := object{
		"$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
		"type":    "AdaptiveCard",
		"version": "1.4",
		"msteams": object{"width": "Full"},
		"body":    body,
	}
	if m.Link != "" {
		card["actions"] = []object{{"type": "Action.OpenUrl", "title": "Open", "url": m.Link}}
	}

	attachment := object{"contentType": "application/vnd.microsoft.card.adaptive", "contentUrl": nil, "content": card}
	return &request{url: address, checkBody: expectTeamsDelivery, body: object{"type": "message", "attachments": []object{attachment}}}
}

// expectTeamsDelivery checks the body of a response, because a connector answers 200 even if Teams has refused the
// message.
func expectTeamsDelivery(answer []byte) error {
	if strings.Contains(string(answer), "delivery failed") {
		return &Failure{Why: "it answered " + httpcall.Excerpt("", answer), After: httpcall.RetryAfter(http.Header{}, answer)}
	}
	return expectNoHTML(answer)
}

// discordRequest follows discord.com/developers/docs/resources/webhook: Execute Webhook.
func discordRequest(u *url.URL, m Message) (*request, error) {
	// The key may be a whole webhook URL, whose last segment is the token.
	if rest, _ := u.User.Password(); strings.Contains(rest, "/") {
		copied := *u
		copied.User = url.User(rest[strings.LastIndexByte(rest, '/')+1:])
		u = &copied
	}

	s, err := initService[discord.Service](u)
	if err != nil {
		return nil, err
	}
	c := s.Config
	r := &request{url: "https://discord.com/api/webhooks/" + c.WebhookID + "/" + c.Token, checkBody: expectNoHTML}
	if thread := strings.TrimSpace(c.ThreadID); thread != "" {
		r.url += "?thread_id=" + url.QueryEscape(thread)
	}
	if c.JSON {
		r.body = json.RawMessage(m.Text)
		return r, nil
	}

	embed := map[string]any{
		"title":       cut(noMarkdown(m.Title), discordTitle, charactersOf),
		"description": m.fit(noMarkdown(m.Text), discordText, charactersOf),
		"color":       c.Color,
	}
	body := map[string]any{"embeds": []any{embed}, "allowed_mentions": map[string]any{"parse": []string{}}}
	if c.Username != "" {
		body["username"] = c.Username
	}
	if c.Avatar != "" {
		body["avatar_url"] = c.Avatar
	}
	r.body = body

	if m.Picture == nil {
		return r, nil
	}

	embed["image"] = map[string]string{"url": "attachment://" + pictureName}
	text, err := json.Marshal(body)
	r.body = url.Values{"payload_json": {string(text)}}
	r.file = "files[0]"
	r.picture = m.Picture
	return r, err
}

// signalRequest follows github.com/bbernhard/signal-cli-rest-api: /v2/send.
func signalRequest(s *signal.Service, m Message) (*request, error) {
	c := s.Config
	scheme := "https"
	if c.DisableTLS {
		scheme = "http"
	}

	head := map[string]string{}
	if c.Token != "" {
		head["Authorization"] = "Bearer " + c.Token
	} else if c.User != "" {
		head["Authorization"] = basicAuth(c.User, c.Password)
	}

	body := map[string]any{"message": m.Title + "\n" + m.Text, "number": c.Source, "recipients": c.Recipients}
	if m.Picture != nil {
		body["base64_attachments"] = []string{
			"data:image/png;filename=" + pictureName + ";base64," + base64.StdEncoding.EncodeToString(m.Picture),
		}
	}

	return &request{
		url:        scheme + "://" + c.Host + ":" + strconv.Itoa(cmp.Or(c.Port, 8080)) + "/v2/send",
		headers:    head,
		body:       body,
		picture:    m.Picture,
		neverFinal: true,
	}, nil
}

// basicAuth returns the value of an Authorization header for HTTP basic authentication.
func basicAuth(user, password string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
}
