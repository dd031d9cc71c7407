package sso

import (
	"slices"
	"strings"
	"unicode"
)

const maxLabelBytes = 40

// name returns the user's name: the claim that the administrator has chosen, or else the subject. If the chosen claim
// is the email address and it is missing, the name is "SUBJECT (LABEL)", where the label is a user name or display
// name. Users can often edit their label, so it never stands alone or first, and cannot look like an address.
func (c *Client) name(user claims) string {
	if names := user.strings(c.NameClaim); names != nil {
		return names[0]
	}

	subject, _ := user["sub"].(string)
	for _, text := range slices.Concat(user.strings("preferred_username"), user.strings("upn"), user.strings("name")) {
		if label := plainLabel(text); label != "" && subject != "" && c.usesLabels() {
			return subject + " (" + label + ")"
		}
	}
	return subject
}

// usesLabels reports whether names may have a label. They may only if the name claim is the email address, because the
// values of other claims could end in parentheses themselves.
func (c *Client) usesLabels() bool { return c.NameClaim == "email" }

// Split returns the stable identity in the name of a caller, and its label if it has one. c may be nil.
func (c *Client) Split(name string) (identity, label string) {
	if c == nil || !c.usesLabels() || !strings.HasPrefix(name, NamePrefix) {
		return name, ""
	}
	return splitName(name)
}

// plainLabel makes a label from the part of text before any "@". It keeps only plain characters, up to maxLabelBytes.
func plainLabel(text string) (label string) {
	text, _, _ = strings.Cut(text, "@")
	for _, r := range text {
		isPlain := unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune(" .-_", r)
		if isPlain && len(label)+len(string(r)) <= maxLabelBytes {
			label += string(r)
		}
	}
	return strings.TrimSpace(label)
}

// Matches reports whether given, as typed by an administrator, refers to the user with the given login name. It matches
// by identity, with any label or none, or by the label alone. Case does not matter.
func Matches(name, given string) bool {
	if !strings.HasPrefix(name, NamePrefix) {
		return false
	}
	identity, label := splitName(name)
	givenIdentity, _ := splitName(given)
	return strings.EqualFold(identity, givenIdentity) || (label != "" && strings.EqualFold(NamePrefix+label, given))
}

func splitName(name string) (identity, label string) {
	i := strings.LastIndex(name, " (")
	if i < 0 || !strings.HasSuffix(name, ")") {
		return name, ""
	}
	return name[:i], name[i+2 : len(name)-1]
}
