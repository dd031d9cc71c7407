package payload

import (
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/vocab"
)

// SplitNumberLists takes strings with two coordinates or several numbers apart, as $.pos[0] does.
func SplitNumberLists(v *decode.Value) {
	if v.Kind == decode.Text && v.Key != "" && vocab.SeveralValues.MatchString(v.Text) &&
		!vocab.TwoDegrees.MatchString(v.Text) && !vocab.Grouped.MatchString(v.Text) &&
		strings.Count(vocab.DigitsOf(strings.ReplaceAll(v.Text, ".", "")), " ") < MaxPositions { // more would need rows
		v.Kind = decode.Array
		for part := range strings.FieldsFuncSeq(v.Text, func(r rune) bool {
			return strings.ContainsRune("; |", r) || r == ',' && !strings.ContainsAny(v.Text, ";|")
		}) {
			v.Members = append(v.Members, decode.Value{Kind: decode.Word, Text: strings.Replace(part, ",", ".", 1)})
		}
		return
	}
	if m := vocab.TwoDegrees.FindStringSubmatch(v.Text); v.Kind == decode.Text && m != nil &&
		(vocab.PlaceName.MatchString(v.Key) || len(m[1]) > 7 && len(m[2]) > 7) {
		v.Kind, v.Members = decode.Array,
			[]decode.Value{{Kind: decode.Word, Key: "latitude", Text: m[1]},
				{Kind: decode.Word, Key: "longitude", Text: m[2]}}
		if m[3] != "" {
			v.Members = append(v.Members, decode.Value{Kind: decode.Word, Key: "altitude", Text: m[3]})
		}
	}
	for i := range v.Members {
		SplitNumberLists(&v.Members[i])
	}
}

// AreSpoken reports pairs between blanks, and no sentence with a colon in it.
func AreSpoken(docs []decode.Value) bool {
	if len(docs) != 1 {
		return false
	}
	n, numbers := 0, 0
	for _, v := range docs[0].Members {
		if v.Key == "name" && len(strings.Fields(v.Text)) > 3 || !vocab.Pair.MatchString(v.Key+"="+v.Text) {
			return false
		}
		if v.Key != "name" {
			n++
		}
		if _, _, _, ok := ParseQuantity(v.Text); ok || vocab.NumberText.MatchString(v.Text) {
			numbers++
		}
	}
	return numbers > 0 &&
		(n > 1 || len(docs[0].Members) > 1 || len(docs[0].Members[0].Key) > 1 && vocab.IsKnownWord(docs[0].Members[0].Key))
}

const MaxPositions = 32 // elements of an array that get columns of their own
