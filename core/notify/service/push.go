package service

import (
	"maps"
	"mime"
	"net/url"
	"strconv"
	"strings"

	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/gotify"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/ntfy"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/pushover"
)

// The length limits of the push services.
const (
	// ntfyText is in bytes. ntfy turns a longer text into an attachment.
	ntfyText = 4096
	// ntfyHeader bounds the text that accompanies a picture, in bytes. That text is sent as a header, where base64
	// makes it a third longer, and proxies refuse headers of more than 4 to 8 KB.
	ntfyHeader = 2500

	pushoverTitle = 250  // characters
	pushoverText  = 1024 // characters
)

// ntfyRequest follows docs.ntfy.sh/publish. If there is a picture, it is the body, and the text goes into a header.
func ntfyRequest(s *ntfy.Service, m Message) (*request, error) {
	c := s.Config
	head := map[string]string{
		"Title":    encodeHeader(m.Title),
		"Priority": c.Priority.String(),
		"Tags":     encodeHeader(strings.Join(c.Tags, ",")),
		"Delay":    c.Delay,
		"Actions":  encodeHeader(strings.Join(c.Actions, ";")),
		"Click":    c.Click,
		"Attach":   c.Attach,
		"Icon":     c.Icon,
		"Filename": c.Filename,
		"Email":    c.Email,
	}
	if c.Click == "" {
		head["Click"] = m.Link
	}
	if !c.Cache {
		head["Cache"] = "no"
	}
	if !c.Firebase {
		head["Firebase"] = "no"
	}
	if c.Username != "" || c.Password != "" {
		head["Authorization"] = basicAuth(c.Username, c.Password)
	}

	r := &request{url: c.GetAPIURL(), headers: head, body: m.fit(m.Text, ntfyText, bytesOf), insecure: c.SkipTLSVerify}
	if m.Picture != nil && len(m.Text) <= ntfyHeader {
		head["Message"] = encodeHeader(strings.ReplaceAll(m.Text, "\n", `\n`))
		head["Filename"] = pictureName
		r.body = m.Picture
		r.picture = m.Picture
	}
	return r, nil
}

// encodeHeader encodes arbitrary text as the value of a header, following RFC 2047.
func encodeHeader(text string) string { return mime.BEncoding.Encode("utf-8", text) }

// gotifyPriority is the default priority. It makes a phone play a sound, whereas priorities below 4 are silent.
const gotifyPriority = 8

// gotifyRequest follows gotify.net/docs/pushmsg.
func gotifyRequest(u *url.URL, m Message) (*request, error) {
	s, err := initService[gotify.Service](u)
	if err != nil {
		return nil, err
	}

	c := s.Config
	scheme := "https://"
	if c.DisableTLS {
		scheme = "http://"
	}

	body := map[string]any{"title": m.Title, "message": m.Text, "priority": gotifyPriority}
	if u.Query().Has("priority") {
		body["priority"] = c.Priority
	}
	extras := map[string]any{}
	if m.Link != "" {
		extras["client::notification"] = map[string]any{"click": map[string]string{"url": m.Link}}
	}
	maps.Copy(extras, c.Extras)
	body["extras"] = extras

	path := strings.Trim(c.Path, "/")
	if path != "" {
		path = "/" + path
	}
	return &request{
		url:      scheme + c.Host + path + "/message",
		headers:  map[string]string{"X-Gotify-Key": c.Token},
		body:     body,
		insecure: c.SkipTLSVerify,
	}, nil
}

// Pushover repeats a message with emergency priority until somebody acknowledges it. The interval and the total
// duration are in seconds.
const (
	emergency      = 2
	emergencyEvery = 60
	emergencyFor   = 3600
)

// pushoverRequest follows pushover.net/api.
func pushoverRequest(s *pushover.Service, m Message) (*request, error) {
	c := s.Config
	form := url.Values{
		"token":    {c.Token},
		"user":     {c.User},
		"title":    {cut(m.Title, pushoverTitle, charactersOf)},
		"message":  {m.fit(m.Text, pushoverText, charactersOf)},
		"priority": {strconv.Itoa(int(c.Priority))},
	}
	if len(c.Devices) > 0 {
		form.Set("device", strings.Join(c.Devices, ","))
	}
	if c.Priority == emergency {
		form.Set("retry", strconv.Itoa(emergencyEvery))
		form.Set("expire", strconv.Itoa(emergencyFor))
	}
	return &request{url: "https://api.pushover.net/1/messages.json", body: form, file: "attachment", picture: m.Picture}, nil
}
