package payload

import (
	"strings"

	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

const (
	minCoordinateLength = 8 // a number with this many characters is a coordinate under any key
	maxNameWords        = 3 // more words before the first pair make a sentence
)

// SplitNumberLists turns strings of coordinates or of several numbers into arrays, as the path $.pos[0] does.
func SplitNumberLists(v *decode.Value) {
	if v.Kind == decode.Text && v.Key != "" && isNumberList(v.Text) {
		v.Kind = decode.Array
		for part := range strings.FieldsFuncSeq(v.Text, func(r rune) bool {
			return strings.ContainsRune("; |", r) || (r == ',' && !strings.ContainsAny(v.Text, ";|"))
		}) {
			v.Members = append(v.Members, decode.Value{Kind: decode.Word, Text: strings.Replace(part, ",", ".", 1)})
		}
		return
	}

	if m := vocab.TwoDegrees.FindStringSubmatch(v.Text); v.Kind == decode.Text && m != nil && isPosition(v.Key, m[1], m[2]) {
		v.Kind = decode.Array
		v.Members = []decode.Value{{Kind: decode.Word, Key: "latitude", Text: m[1]},
			{Kind: decode.Word, Key: "longitude", Text: m[2]}}
		if m[3] != "" {
			v.Members = append(v.Members, decode.Value{Kind: decode.Word, Key: "altitude", Text: m[3]})
		}
	}

	for i := range v.Members {
		SplitNumberLists(&v.Members[i])
	}
}

// isNumberList reports whether text is a string of numbers that are few enough for a column each. More would need rows.
func isNumberList(text string) bool {
	if !vocab.SeveralValues.MatchString(text) || vocab.TwoDegrees.MatchString(text) || vocab.Grouped.MatchString(text) {
		return false
	}
	return strings.Count(vocab.DigitsOf(strings.ReplaceAll(text, ".", "")), " ") < MaxPositions
}

func isPosition(key, latitude, longitude string) bool {
	return vocab.PlaceName.MatchString(key) || min(len(latitude), len(longitude)) >= minCoordinateLength
}

// AreSpoken reports whether docs is one line of space-separated key-value pairs, as opposed to a sentence that contains
// a colon.
func AreSpoken(docs []decode.Value) bool {
	if len(docs) != 1 {
		return false
	}

	fields := docs[0].Members
	numbers := 0
	for _, v := range fields {
		if (v.Key == "name" && len(strings.Fields(v.Text)) > maxNameWords) || !vocab.Pair.MatchString(v.Key+"="+v.Text) {
			return false
		}
		if _, _, _, ok := ParseQuantity(v.Text); ok || vocab.NumberText.MatchString(v.Text) {
			numbers++
		}
	}

	if numbers == 0 {
		return false
	}
	return len(fields) > 1 || (len(fields[0].Key) > 1 && vocab.IsKnownWord(fields[0].Key))
}

// MaxPositions is the largest number of array elements that get columns of their own.
const MaxPositions = 32
