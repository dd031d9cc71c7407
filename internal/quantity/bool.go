package quantity

import "strings"

// These are the words for true and false, each surrounded by spaces. They include those of settings, those that people
// type, and those that spreadsheets write in many languages.
const (
	trueWords = " true t yes y on 1 x ✓ ✔ ☑ ja oui si sí sì sim tak ano kyllä evet " +
		"wahr vrai verdadero vero waar verdadeiro sant sand sann tosi prawda pravda igaz doğru adevărat истина да "
	falseWords = " false f no n off 0 ✗ ✘ ☐ nein non não nee nej nei nie ne ei hayır " +
		"falsch faux falso onwaar falskt falsk usann epätosi fałsz nepravda hamis yanlış fals ложь нет "
)

// Bool parses a word for true or false, ignoring case. ok is false for any other text.
func Bool(text string) (value, ok bool) {
	word := " " + strings.ToLower(strings.TrimSpace(text)) + " "
	value = strings.Contains(trueWords, word)
	isOneWord := len(word) > 2 && strings.Count(word, " ") == 2
	return value, isOneWord && (value || strings.Contains(falseWords, word))
}
