package workbook

import (
	"math/big"
	"regexp"
	"strconv"
	"strings"
)

// excelDigits is the precision of a number in a spreadsheet. A program may have stored more.
const excelDigits = 15

// storedNumber matches a number as a cell stores it, and largeNumber matches scientific notation such as 1.23E+15.
var (
	storedNumber = regexp.MustCompile(`^-?\d{1,40}(\.\d{1,40})?([eE][+-]?0?\d\d?)?$`)
	largeNumber  = regexp.MustCompile(`^-?\d(\.\d+)?E\+\d\d$`)
)

// withAllDigits takes the stored value and the displayed text of a numeric cell, and returns them with all digits of a
// long number spelled out. Otherwise two serial numbers could become equal. A format that the author chose, such as
// 000000 or 0.0, is kept.
func withAllDigits(exact, text string) (string, string) {
	if !storedNumber.MatchString(exact) {
		return exact, text
	}
	value, _ := strconv.ParseFloat(exact, 64)

	if exact == text {
		if largeNumber.MatchString(exact) && max(value, -value) >= 1e15 {
			return plainNumber(exact), plainNumber(exact)
		}
		return exact, text
	}

	// A display can lose digits in two ways. It is shortened if it has an exponent or only ten digits, such as
	// 1.23E+15. It is rounded if the digits beyond excelDigits were replaced, and may then also be padded with leading
	// zeros.
	isShortened := largeNumber.MatchString(text) || text == strconv.FormatFloat(value, 'G', 10, 64)
	isRounded := isDigits(exact) && isDigits(text) && len(exact) > excelDigits && len(text) >= len(exact)
	switch {
	case isShortened:
		return exact, plainNumber(exact)
	case isRounded:
		return exact, strings.Repeat("0", len(text)-len(exact)) + exact
	}
	return exact, text
}

func isDigits(s string) bool { return strings.Trim(s, "0123456789") == "" }

// plainNumber formats a stored number without an exponent. An integer is exact. Other numbers are rounded to
// excelDigits, which removes floating-point noise.
func plainNumber(stored string) string {
	if exact, ok := new(big.Rat).SetString(stored); ok && exact.IsInt() {
		return exact.Num().String()
	}
	value, _ := strconv.ParseFloat(stored, 64)
	value, _ = strconv.ParseFloat(strconv.FormatFloat(value, 'e', excelDigits-1, 64), 64)
	return strconv.FormatFloat(value, 'f', -1, 64)
}
