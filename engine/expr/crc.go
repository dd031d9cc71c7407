package expr

import (
	"math/bits"
	"strings"

	"signalbox/engine/column"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// crcModel has the parameters of a CRC, as the catalogues of CRC algorithms give them.
type crcModel struct {
	names               string // the first is the catalogue's, and the others are its aliases
	width               int
	polynomial, initial uint32
	reflected           bool // the bits of the input and the output are reversed
	finalXOR            uint32
}

var crcModels = []crcModel{
	{"CRC-8/AUTOSAR", 8, 0x2f, 0xff, false, 0xff},
	{"CRC-8/BLUETOOTH", 8, 0xa7, 0, true, 0},
	{"CRC-8/CDMA2000", 8, 0x9b, 0xff, false, 0},
	{"CRC-8/DVB-S2", 8, 0xd5, 0, false, 0},
	{"CRC-8/I-432-1 CRC-8/ITU", 8, 0x07, 0, false, 0x55},
	{"CRC-8/MAXIM-DOW CRC-8/MAXIM", 8, 0x31, 0, true, 0},
	{"CRC-8/NRSC-5", 8, 0x31, 0xff, false, 0},
	{"CRC-8/ROHC", 8, 0x07, 0xff, true, 0},
	{"CRC-8/SAE-J1850", 8, 0x1d, 0xff, false, 0xff},
	{"CRC-8/SMBUS CRC-8", 8, 0x07, 0, false, 0},
	{"CRC-16/ARC CRC-16", 16, 0x8005, 0, true, 0},
	{"CRC-16/DNP", 16, 0x3d65, 0, true, 0xffff},
	{"CRC-16/EN-13757", 16, 0x3d65, 0, false, 0xffff},
	{"CRC-16/GENIBUS", 16, 0x1021, 0xffff, false, 0xffff},
	{"CRC-16/IBM-3740 CRC-16/CCITT-FALSE CRC-16/AUTOSAR", 16, 0x1021, 0xffff, false, 0},
	{"CRC-16/IBM-SDLC CRC-16/X-25 CRC-16/ISO-HDLC", 16, 0x1021, 0xffff, true, 0xffff},
	{"CRC-16/KERMIT CRC-16/CCITT CRC-16/CCITT-TRUE", 16, 0x1021, 0, true, 0},
	{"CRC-16/MAXIM-DOW CRC-16/MAXIM", 16, 0x8005, 0, true, 0xffff},
	{"CRC-16/MCRF4XX", 16, 0x1021, 0xffff, true, 0},
	{"CRC-16/MODBUS", 16, 0x8005, 0xffff, true, 0},
	{"CRC-16/PROFIBUS", 16, 0x1dcf, 0xffff, false, 0xffff},
	{"CRC-16/SPI-FUJITSU CRC-16/AUG-CCITT", 16, 0x1021, 0x1d0f, false, 0},
	{"CRC-16/UMTS CRC-16/BUYPASS", 16, 0x8005, 0, false, 0},
	{"CRC-16/USB", 16, 0x8005, 0xffff, true, 0xffff},
	{"CRC-16/XMODEM", 16, 0x1021, 0, false, 0},
	{"CRC-32/AUTOSAR", 32, 0xf4acfb13, 0xffffffff, true, 0xffffffff},
	{"CRC-32/BZIP2", 32, 0x04c11db7, 0xffffffff, false, 0xffffffff},
	{"CRC-32/CKSUM CRC-32/POSIX", 32, 0x04c11db7, 0, false, 0xffffffff},
	{"CRC-32/ISCSI CRC-32C CRC-32/CASTAGNOLI", 32, 0x1edc6f41, 0xffffffff, true, 0xffffffff},
	{"CRC-32/ISO-HDLC CRC-32", 32, 0x04c11db7, 0xffffffff, true, 0xffffffff},
	{"CRC-32/JAMCRC", 32, 0x04c11db7, 0xffffffff, true, 0},
	{"CRC-32/MPEG-2", 32, 0x04c11db7, 0xffffffff, false, 0},
}

func crcFunction() function {
	names := lists.Map(crcModels, func(m crcModel) string { return strings.ReplaceAll(m.names, " ", " = ") })
	f := bound("crc", "bin str", "bytes, 'variant'",
		"Cyclic redundancy check by its catalogue name: "+
			strings.Join(names, ", ")+".",
		"hex(crc(unhex('010300000001'), 'CRC-16/MODBUS'))", "A84",
		bindCRC)
	f.beyondSpark = true
	f.since = feature.Checksums
	return f
}

func bindCRC(name string, args []Expr) (Expr, error) {
	variant, isConstant := Constant(Fold(args[1]))
	for _, m := range crcModels {
		for alias := range strings.FieldsSeq(m.names) {
			if isConstant && strings.EqualFold(alias, variant.S) {
				result := column.Of(column.BigInt)
				return &scalar{name: name, args: args, t: result, eval: m.evaluator(), safe: true}, nil
			}
		}
	}

	names := lists.Map(crcModels, func(m crcModel) string { return strings.Fields(m.names)[0] })
	condition, state := "INVALID_PARAMETER_VALUE.CRC_VARIANT", "22023"
	if !isConstant {
		condition, state = "DATATYPE_MISMATCH.NON_FOLDABLE_INPUT", "42K09"
	}
	return nil, analysisErr(condition, state,
		"crc: argument 2 must be a constant that names a variant, not %s; the variants are %s",
		clip(args[1].String()), strings.Join(names, ", "))
}

// evaluator returns a table-driven function that processes one byte at a time. The register is kept in the upper bits
// of a uint32, so that all widths share the code.
func (m crcModel) evaluator() evalFunc {
	unused := 32 - m.width
	var table [256]uint32
	for i := range table {
		register := uint32(i) << 24
		for range 8 {
			// Shift the top bit out, and XOR the polynomial in if that bit was set.
			register = register<<1 ^ register>>31*(m.polynomial<<unused)
		}
		table[i] = register
	}

	return func(a []column.Datum) (column.Datum, *Error) {
		register := m.initial << unused
		for _, b := range []byte(a[0].S) {
			if m.reflected {
				b = bits.Reverse8(b)
			}
			register = register<<8 ^ table[byte(register>>24)^b]
		}

		if m.reflected {
			register = bits.Reverse32(register)
		} else {
			register >>= unused
		}
		return column.I64(int64(register ^ m.finalXOR)), nil
	}
}
