package sso

import (
	"slices"
	"strings"
	"unicode"
)

const maxLabelBytes = 40

// name is the claim that the administrator has chosen, or else "SUBJECT (LABEL)". Users can often edit their label, so
// it never stands alone or first, and cannot look like an address.
func (c *Client) name(user claims) string {
	if names := user.strings(c.NameClaim); names != nil {
		return names[0]
	}
	subject, _ := user["sub"].(string)
	for _, text := range slices.Concat(user.strings("preferred_username"), user.strings("upn"), user.strings("name")) {
		if label := plainLabel(text); label != "" && subject != "" {
			return subject + " (" + label + ")"
		}
	}
	return subject
}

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

// Matches reports whether an administrator who writes given means the user of a login: its whole name, its subject or
// its label, in any case.
func Matches(name, given string) bool {
	if !strings.HasPrefix(name, NamePrefix) {
		return false
	}
	spellings := []string{name}
	if i := strings.LastIndex(name, " ("); i >= 0 && strings.HasSuffix(name, ")") {
		spellings = append(spellings, name[:i], NamePrefix+name[i+2:len(name)-1])
	}
	return slices.ContainsFunc(spellings, func(s string) bool { return strings.EqualFold(s, given) })
}
