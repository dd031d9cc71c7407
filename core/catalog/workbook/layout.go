package workbook

import (
	"cmp"
	"encoding/xml"
	"errors"
	"io"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/xuri/excelize/v2"
)

// layout holds the facts about a sheet that excelize's row iterator omits. excelize can provide them too, but only by
// loading the whole sheet, which takes many times the memory of its text.
type layout struct {
	merges     []merge
	unresolved []position // formulas without a result
	// largeNumbers are the numeric cells that are stored with an exponent, in order. A string such as 2E+15 looks the same.
	largeNumbers []position
	// onlyZeros says that the sheet has formulas, and that each has the result 0.
	onlyZeros bool
}

// position is the zero-based row and column of a cell.
type position struct{ row, column int }

func positionOf(name string) (position, error) {
	column, row, err := excelize.CellNameToCoordinates(name)
	return position{row - 1, column - 1}, err
}

func (p position) compare(q position) int {
	return cmp.Or(cmp.Compare(p.row, q.row), cmp.Compare(p.column, q.column))
}

func (p position) String() string {
	name, _ := excelize.CoordinatesToCellName(p.column+1, p.row+1) // it came from a name
	return name
}

// merge is a cell that is merged downwards.
type merge struct {
	position
	lastRow int
}

// storedCell is a cell in the XML of a sheet.
type storedCell struct {
	Name    string    `xml:"r,attr"`
	Type    string    `xml:"t,attr"`
	Formula *struct{} `xml:"f"`
	Value   *string   `xml:"v"`
	Inline  *struct{} `xml:"is"`
}

// hasResult reports whether the cell stores the result of its formula, which may be the empty string.
func (c *storedCell) hasResult() bool {
	return c.Inline != nil || (c.Value != nil && (*c.Value != "" || c.Type == "str"))
}

func (c *storedCell) isLargeNumber() bool {
	isNumeric := c.Type == "" || c.Type == "n"
	return isNumeric && c.Value != nil && largeNumber.MatchString(*c.Value)
}

func (l *layout) hasLargeNumber(at position) bool {
	_, found := slices.BinarySearchFunc(l.largeNumbers, at, position.compare)
	return found
}

// layoutOf streams through the XML of a sheet to find its layout.
func (b *Book) layoutOf(sheet string) (*layout, error) {
	part, err := b.partOf(sheet)
	if err != nil {
		return nil, err
	}
	in, err := b.openPart(part)
	if err != nil {
		return nil, err
	}
	defer in.Close()

	var scan layoutScan
	decoder := b.newDecoder(in)
	for {
		token, err := decoder.Token()
		if errors.Is(err, io.EOF) {
			slices.SortFunc(scan.largeNumbers, position.compare)
			scan.onlyZeros = scan.formulas > 0 && scan.zeros == scan.formulas
			return &scan.layout, nil
		}
		if start, isStart := token.(xml.StartElement); isStart {
			err = scan.element(decoder, &start)
		}
		if err != nil {
			return nil, err
		}
	}
}

// layoutScan builds a layout from the XML elements of a sheet.
type layoutScan struct {
	layout
	rows, columns   int // counted so far, to locate rows and cells that lack a reference
	formulas, zeros int // the number of formulas, and of those with the result 0
}

func (s *layoutScan) element(decoder *xml.Decoder, start *xml.StartElement) error {
	switch start.Name.Local {
	case "row":
		number, _ := strconv.Atoi(attribute(start, "r"))
		s.rows = cmp.Or(number, s.rows+1)
		s.columns = 0

	case "c":
		var c storedCell
		if err := decoder.DecodeElement(&c, start); err != nil {
			return err
		}
		s.cell(&c)

	case "mergeCell":
		from, to, _ := strings.Cut(attribute(start, "ref"), ":")
		first, noFirst := positionOf(from)
		last, noLast := positionOf(to)
		if noFirst == nil && noLast == nil && last.row > first.row {
			s.merges = append(s.merges, merge{first, last.row})
		}
	}
	return nil
}

func (s *layoutScan) cell(c *storedCell) {
	at, err := positionOf(c.Name)
	if err != nil {
		at = position{s.rows - 1, s.columns}
	}
	s.columns = at.column + 1

	if c.isLargeNumber() {
		s.largeNumbers = append(s.largeNumbers, at)
	}
	if c.Formula == nil {
		return
	}

	s.formulas++
	if !c.hasResult() {
		s.unresolved = append(s.unresolved, at)
	} else if c.Value != nil && *c.Value == "0" {
		s.zeros++
	}
}

func attribute(element *xml.StartElement, name string) string {
	for _, a := range element.Attr {
		if a.Name.Local == name {
			return a.Value
		}
	}
	return ""
}

// partOf returns the path of a sheet in the archive.
func (b *Book) partOf(sheet string) (string, error) {
	main, err := b.related("", func(r relationship) bool { return strings.HasSuffix(r.Type, "/officeDocument") })
	if err != nil {
		return "", err
	}

	var book struct {
		Sheets []struct {
			Name string `xml:"name,attr"`
			ID   string `xml:"id,attr"`
		} `xml:"sheets>sheet"`
	}
	if err := b.decodePart(main, &book); err != nil {
		return "", err
	}
	for _, s := range book.Sheets {
		if s.Name == sheet {
			return b.related(main, func(r relationship) bool { return r.ID == s.ID })
		}
	}
	return "", excelize.ErrSheetNotExist{SheetName: sheet}
}

type relationship struct {
	ID     string `xml:"Id,attr"`
	Type   string `xml:"Type,attr"`
	Target string `xml:"Target,attr"`
}

// related returns the target path of the first wanted relationship of a part, which is a file in the archive. The part
// "" stands for the archive itself.
func (b *Book) related(part string, isWanted func(relationship) bool) (string, error) {
	folder, name := path.Split(part)
	var list struct {
		All []relationship `xml:"Relationship"`
	}
	if err := b.decodePart(folder+"_rels/"+name+".rels", &list); err != nil {
		return "", err
	}

	for _, r := range list.All {
		if !isWanted(r) {
			continue
		}
		target := strings.ReplaceAll(r.Target, `\`, "/")
		if fromRoot, isAbsolute := strings.CutPrefix(target, "/"); isAbsolute {
			return fromRoot, nil
		}
		return path.Join(folder, target), nil
	}
	return "", errors.New("it does not say where its sheets are")
}

func (b *Book) decodePart(name string, into any) error {
	in, err := b.openPart(name)
	if err != nil {
		return err
	}
	defer in.Close()
	return b.newDecoder(in).Decode(into)
}

func (b *Book) newDecoder(in io.Reader) *xml.Decoder {
	decoder := xml.NewDecoder(in)
	decoder.CharsetReader = b.file.CharsetReader
	return decoder
}

// openPart opens a file in the archive. Like Excel, it ignores case and accepts backslashes in names.
func (b *Book) openPart(name string) (io.ReadCloser, error) {
	for _, f := range b.archive.File {
		if strings.EqualFold(strings.ReplaceAll(f.Name, `\`, "/"), name) {
			return f.Open()
		}
	}
	return nil, errors.New("it lacks the part " + name)
}
