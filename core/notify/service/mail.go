package service

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"html/template"
	"net/textproto"
	"net/url"
	"strings"
	"time"

	"github.com/nicholas-fedor/shoutrrr/pkg/services/email/smtp"
	"github.com/wneessen/go-mail"
)

// submissionPort is the port on which mail servers accept mail from authenticated clients.
const submissionPort = 587

// sendTimeout is how long a mail server may take if the context has no deadline.
const sendTimeout = 30 * time.Second

// mailText bounds the text of a mail, in bytes.
const mailText = 100 << 10

func readMail(u *url.URL) (*smtp.Config, error) {
	s, err := initService[smtp.Service](u)
	if err != nil {
		return nil, err
	}
	return s.Config, nil
}

// mail sends a message to one address. A 5xx reply is a permanent failure, and a 4xx reply a transient one (RFC 5321,
// 4.2.1).
func (c *Client) mail(ctx context.Context, u *url.URL, m Message) (answer string, err error) {
	config, err := readMail(u)
	if err != nil {
		return "", err
	}

	patience := sendTimeout
	if end, ok := ctx.Deadline(); ok {
		patience = max(time.Millisecond, time.Until(end))
	}
	client, err := mailClient(config, patience)
	if err != nil {
		return "", err
	}
	one, err := newMail(config, m)
	if err != nil {
		return "", &Failure{Final: true, Why: err.Error()}
	}

	err = c.runDetached(ctx, func() error { return client.DialAndSendWithContext(ctx, one) })
	switch {
	case ctx.Err() != nil: // the goroutine may still be sending
		return "", ctx.Err()
	case one.IsDelivered() && m.Picture != nil:
		return "accepted, with a picture", nil
	case one.IsDelivered():
		return "accepted", nil
	case errors.Is(err, mail.ErrNoSupportedAuthDiscovered):
		return "", &Failure{Final: true, Why: fmt.Sprintf("the server %s offers no login that keeps the password secret: "+
			"is port %d right? encryption=None sends it all the same", config.Host, config.Port)}
	}
	return "", &Failure{Why: cmp.Or(err, errors.New("the mail was not taken")).Error(), Final: mailCode(err)/100 == 5}
}

// mailCode returns the SMTP reply code in an error, or 0 if it has none.
func mailCode(err error) int {
	if e := (*mail.SendError)(nil); errors.As(err, &e) && e.ErrorCode() > 0 {
		return e.ErrorCode()
	}
	if e := (*textproto.Error)(nil); errors.As(err, &e) {
		return e.Code
	}
	return 0
}

func mailClient(c *smtp.Config, patience time.Duration) (*mail.Client, error) {
	if c.Port == smtp.DefaultSMTPPort && c.Username != "" {
		c.Port = submissionPort
	}
	options := []mail.Option{mail.WithPort(int(c.Port)), mail.WithTimeout(patience)}
	if c.ClientHost != "auto" {
		options = append(options, mail.WithHELO(c.ClientHost))
	}

	if c.Username != "" && c.Auth != smtp.AuthTypes.None {
		how := mail.SMTPAuthAutoDiscover
		switch {
		case c.Auth == smtp.AuthTypes.OAuth2:
			how = mail.SMTPAuthXOAUTH2
		case c.Encryption == smtp.EncMethods.None: // the address explicitly turns encryption off
			how = mail.SMTPAuthPlainNoEnc
		}
		options = append(options, mail.WithSMTPAuth(how), mail.WithUsername(c.Username), mail.WithPassword(c.Password))
	}

	switch {
	case c.Encryption == smtp.EncMethods.ImplicitTLS, c.Encryption == smtp.EncMethods.Auto && c.Port == 465:
		options = append(options, mail.WithSSL())
	case c.Encryption == smtp.EncMethods.None, !c.UseStartTLS:
		options = append(options, mail.WithTLSPolicy(mail.NoTLS))
	case c.RequireStartTLS:
		options = append(options, mail.WithTLSPolicy(mail.TLSMandatory))
	default:
		options = append(options, mail.WithTLSPolicy(mail.TLSOpportunistic))
	}

	client, err := mail.NewClient(c.Host, options...)
	if err == nil && c.SkipTLSVerify {
		err = client.SetTLSConfig(&tls.Config{ServerName: c.Host, InsecureSkipVerify: true}) //nolint:gosec // asked for
	}
	return client, err
}

var htmlMail = template.Must(template.New("mail").Parse(`<div style="font-family:sans-serif;white-space:pre-line">{{.Text}}</div>
<p><img src="cid:` + pictureName + `" alt="the last hour" style="max-width:100%"></p>`))

// newMail builds the email for a message. A retry has the same Message-ID, so that mail programs show it only once.
func newMail(c *smtp.Config, m Message) (*mail.Msg, error) {
	msg := mail.NewMsg()
	if err := errors.Join(msg.FromFormat(cmp.Or(c.FromName, "Signalbox"), c.FromAddress), msg.To(c.ToAddresses...)); err != nil {
		return nil, err
	}

	_, domain, _ := strings.Cut(c.FromAddress, "@")
	msg.SetMessageIDWithValue(m.ID + "@" + domain)
	msg.SetDate()
	msg.SetGenHeader("Auto-Submitted", "auto-generated") // RFC 3834: this prevents out-of-office replies
	msg.Subject(m.Title)

	m.Text = m.fit(m.Text, mailText, bytesOf)
	msg.SetBodyString(mail.TypeTextPlain, m.Text)
	if m.Picture == nil {
		return msg, nil
	}

	text := webLink.ReplaceAllString(template.HTMLEscapeString(m.Text), `<a href="$0">$0</a>`)
	data := map[string]any{"Text": template.HTML(text)} //nolint:gosec // it was escaped
	if err := msg.AddAlternativeHTMLTemplate(htmlMail, data); err != nil {
		return nil, err
	}
	return msg, msg.EmbedReader(pictureName, bytes.NewReader(m.Picture),
		mail.WithFileContentID(pictureName), mail.WithFileContentType("image/png"))
}
