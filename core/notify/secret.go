package notify

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"signalbox/engine/ddl"
	"signalbox/internal/conceal"
	"signalbox/internal/textfile"
)

// reference matches a reference to a secret, which is a file or an environment variable on the node that sends.
var reference = regexp.MustCompile(`\$\{(file|env):([^}]+)\}`)

// secretVariable is the prefix of the environment variables that a receiver may refer to. Anyone who may apply a
// receiver can have secrets sent to their own address, so receivers reach only these variables and the files in the
// secrets folders.
const secretVariable = "SIGNALBOX_SECRET_"

// mountedSecretsVariable names a second folder of secrets, because a mount over the node's own would hide its files.
const mountedSecretsVariable = "SIGNALBOX_SECRETS_DIR"

// maxSecret bounds a secret, in bytes.
const maxSecret = 16 << 10

// isReference reports whether a text is nothing but a reference: file:NAME or env:NAME.
func isReference(text string) bool {
	return strings.HasPrefix(text, "file:") || strings.HasPrefix(text, "env:") || (reference.FindString(text) == text && text != "")
}

// inBrackets writes file:NAME as ${file:NAME}.
func inBrackets(text string) string {
	if isReference(text) && !strings.HasPrefix(text, "$") {
		return "${" + text + "}"
	}
	return text
}

func checkReferences(text string) error {
	for _, m := range reference.FindAllStringSubmatch(inBrackets(text), -1) {
		switch from, name := m[1], m[2]; {
		case from == "file" && !filepath.IsLocal(name):
			return fmt.Errorf("%s: secrets are in the folder secrets of each node's data_dir; "+
				"write only the name of the file there, such as file:%s", m[0], filepath.Base(name))
		case from == "env" && !strings.HasPrefix(name, secretVariable):
			return fmt.Errorf("%s: the name of a variable with a secret begins with %s, such as env:%s%s",
				m[0], secretVariable, secretVariable, name)
		}
	}
	return nil
}

// CheckSecrets reports the secrets of a receiver that are missing from dir or from the environment.
func CheckSecrets(d ddl.Document, dir string) error {
	r, err := parse(d)
	if err != nil {
		return err
	}
	s := secrets{dir: dir}
	_, urlErr := s.resolve(r.URL)
	_, keyErr := s.resolve(r.Secret)
	return errors.Join(urlErr, keyErr, s.setHeaders(http.Header{}, r.Headers))
}

// secrets resolves references. It remembers their values, and the secret parts of the address and the headers, so that
// it can hide them in errors and responses. The values leave this package only in requests to the receiver.
type secrets struct {
	dir    string
	values conceal.Secrets
}

// secretsOf returns the secrets of one address of a receiver. Its headers are added when they are set.
func (n *Notifier) secretsOf(t target, r *receiver) secrets {
	s := secrets{dir: n.opts.Secrets}
	whole, _ := s.resolve(r.URL) // the target already has any error
	s.values.AddURL(whole)
	s.values.AddURL(t.address)
	return s
}

// resolve replaces the references in a text with their secrets. They are URL-escaped unless the text is a single
// reference.
func (s *secrets) resolve(text string) (string, error) {
	// Most URLs have no references, and the leader resolves each URL on every poll.
	if !strings.Contains(text, "file:") && !strings.Contains(text, "env:") {
		return text, nil
	}

	whole := isReference(text)
	failure := checkReferences(text)
	out := reference.ReplaceAllStringFunc(inBrackets(text), func(ref string) string {
		if failure != nil {
			return ""
		}

		m := reference.FindStringSubmatch(ref)
		var value string
		value, failure = s.read(m[1], m[2])
		if failure != nil {
			return ""
		}

		// Colons stay unescaped, because a token may have two parts, as in user:password.
		escaped := strings.ReplaceAll(strings.ReplaceAll(url.QueryEscape(value), "%3A", ":"), "+", "%20")
		s.values.Add(value, escaped)
		if whole {
			return value
		}
		return escaped
	})
	return out, failure
}

// read returns the secret with a name. from is "env" or "file". A file in the mounted folder takes precedence over one
// in the node's own folder.
func (s *secrets) read(from, name string) (string, error) {
	if from == "env" {
		if v := strings.TrimSpace(os.Getenv(name)); v != "" {
			return v, nil
		}
		return "", fmt.Errorf("the variable %s is not set on this node: set it where signalbox-core starts, on every node", name)
	}

	mounted := os.Getenv(mountedSecretsVariable)
	if mounted == "" {
		return readSecretFile(s.dir, name)
	}
	value, err := readSecretFile(mounted, name)
	if err != nil {
		if own, ownErr := readSecretFile(s.dir, name); ownErr == nil {
			return own, nil
		}
	}
	return value, err
}

func readSecretFile(dir, name string) (string, error) {
	path := filepath.Join(dir, name)
	bad := func(why any) (string, error) {
		return "", fmt.Errorf("the secret in %s can't be read: %v; put it there, on every node", path, why)
	}

	f, err := os.OpenInRoot(dir, name)
	if err != nil {
		return bad(err)
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return bad("it is no file")
	}

	b, err := io.ReadAll(textfile.Reader(io.LimitReader(f, maxSecret)))
	if v := strings.TrimSpace(string(b)); v != "" && err == nil {
		return v, nil
	}
	if err != nil {
		return bad(err)
	}
	return bad("it is empty")
}

// hide removes the secrets from a text that people see.
func (s *secrets) hide(text string) string { return s.values.Hide(text) }

// hideIn returns an error that wraps err and has no secrets in its text. It returns nil if err is nil.
func (s *secrets) hideIn(err error) error {
	hidden := s.values.Error(err)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("it did not answer in time: %w", hidden)
	}
	return hidden
}
