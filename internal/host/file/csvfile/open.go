package csvfile

import (
	"errors"
	"fmt"
	"io"
	"strings"
)

// separators are the field separators that Open detects, the most common first.
const separators = ",\t;|"

// searchedLines is how many lines Open reads to find the column names and the
// separator.
const searchedLines = 50

// Open detects the format of a table. It refuses a table that can be read in
// two ways.
func Open(text io.ReadSeeker, o Options) (*File, error) {
	f := &File{text: text, Separator: o.Separator, maxRow: o.MaxRow}
	if f.maxRow == 0 {
		f.maxRow = 4 << 20
	}
	head, err := f.head()
	if err != nil {
		return nil, err
	}
	// Excel's line that names the separator.
	if len(head) > 0 && len(head[0]) == len("sep=,") && strings.EqualFold(head[0][:4], "sep=") {
		if f.Separator == 0 {
			f.Separator = head[0][4]
		}
		f.skip, head = 1, head[1:]
	}
	for len(head) > 0 && strings.Trim(head[0], separators+" ") == "" {
		f.skip, head = f.skip+1, head[1:]
	}
	if len(head) == 0 {
		if len(o.Columns) == 0 {
			return nil, errors.New("the file is empty: its first line must name the columns")
		}
		head = []string{""}
	}
	if i := strings.IndexAny(head[0], "\r\""); i >= 0 && head[0][i] == '\r' {
		return nil, errors.New(`lines end in \r alone, as on old Macs: convert them to \n (tr '\r' '\n')`)
	}
	if len(o.Columns) > 0 {
		err = f.useColumns(o.Columns, head)
	} else {
		err = f.readHeader(o.Names, head)
	}
	if err == nil {
		err = f.detectQuotes(o.Literal)
	}
	if err != nil {
		return nil, err
	}
	return f, nil
}

// head returns the first searchedLines lines.
func (f *File) head() ([]string, error) {
	p, err := f.parser(0, true)
	var lines []string
	for err == nil && len(lines) < searchedLines {
		var text string
		p.size = 0
		if text, _, err = p.line(); err == nil {
			lines = append(lines, text)
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return lines, err
}

// splitLine splits one line into fields.
func splitLine(line string, separator byte) []string {
	fields, _, err := newParser(strings.NewReader(line), separator, false, len(line)+1).record()
	if err != nil {
		return strings.Split(line, string(separator))
	}
	out := make([]string, len(fields))
	for i, f := range fields {
		out[i] = f.Text
	}
	return out
}

// readHeader reads the column names from the first line of head. It picks the
// separator with which that line has the most of names.
func (f *File) readHeader(names, head []string) error {
	found := 0
	if f.Separator == 0 {
		f.Separator, found = bestSeparator(head[0], names)
	} else {
		found = countKnown(splitLine(head[0], f.Separator), names)
	}
	if len(names) > 0 && found == 0 {
		for i, line := range head[1:] {
			if _, n := bestSeparator(line, names); n >= min(2, len(names)) {
				return fmt.Errorf("line %d does not name the columns, line %d does: remove the lines above that header line", f.skip+1, f.skip+i+2)
			}
		}
		return fmt.Errorf("line %d %w: %.80q has none of %s", f.skip+1, ErrNoNames, head[0], strings.Join(names, ", "))
	}
	f.skip++
	f.quotedHeader = strings.HasPrefix(head[0], `"`)
	for i, name := range splitLine(head[0], f.Separator) {
		if name = strings.TrimSpace(name); name != "" {
			f.Columns, f.indexes = append(f.Columns, name), append(f.indexes, i)
		}
	}
	return nil
}

// bestSeparator returns the separator with which line has the most of names,
// and how many it has. If it has none, the result is the first separator that
// occurs in the line.
func bestSeparator(line string, names []string) (best byte, found int) {
	for _, s := range []byte(separators) {
		if n := countKnown(splitLine(line, s), names); n > found || best == 0 && strings.IndexByte(line, s) >= 0 {
			best, found = s, n
		}
	}
	if best == 0 {
		best = separators[0]
	}
	return best, found
}

// countKnown counts the names that occur among fields, ignoring case.
func countKnown(fields, names []string) int {
	n := 0
	for _, name := range names {
		for _, field := range fields {
			if strings.EqualFold(strings.TrimSpace(field), name) {
				n++
				break
			}
		}
	}
	return n
}

// useColumns sets the columns that the caller has named. It picks the separator
// that splits each line into that many fields.
func (f *File) useColumns(columns, head []string) error {
	f.Columns = columns
	for i := range columns {
		f.indexes = append(f.indexes, i)
	}
	if f.Separator == 0 && len(columns) == 1 {
		f.Separator = separators[0]
	}
	if f.Separator == 0 {
		var fit []byte
		for _, s := range []byte(separators) {
			if f.fits(s, len(head)) {
				fit = append(fit, s)
			}
		}
		if len(fit) > 1 && fit[0] == ',' && decimals(head) {
			fit = fit[1:]
		}
		switch len(fit) {
		case 0:
			if head[0] == "" {
				f.Separator = separators[0]
				return nil // the file is empty
			}
			return fmt.Errorf("no separator splits the lines into %d fields, one for each column: %.80q; set --separator, or correct --columns", len(columns), head[0])
		case 1:
			f.Separator = fit[0]
		default:
			return fmt.Errorf("either %q or %q could be the field separator in %.80q: set --separator", fit[0], fit[1], head[0])
		}
	}
	if countKnown(splitLine(head[0], f.Separator), columns) == len(columns) {
		return fmt.Errorf("line %d already names the columns: remove --columns", f.skip+1)
	}
	return nil
}

// fits reports whether most of the first rows have one field per column.
func (f *File) fits(separator byte, lines int) bool {
	p, err := f.parser(separator, false)
	good, bad := 0, 0
	for err == nil && p.lines < f.skip+lines {
		fields, _, err := p.record()
		var wrong *syntaxError
		switch {
		case err == nil && len(fields) == len(f.Columns):
			good++
		case err == nil, errors.As(err, &wrong):
			bad++
		default:
			return good > bad
		}
	}
	return good > bad
}

// decimals reports whether every comma stands between two digits, as in numbers
// with a decimal comma.
func decimals(lines []string) bool {
	digit := func(s string, i int) bool { return i >= 0 && i < len(s) && s[i] >= '0' && s[i] <= '9' }
	for _, line := range lines {
		for i := range len(line) {
			if line[i] == ',' && !(digit(line, i-1) && digit(line, i+1)) {
				return false
			}
		}
	}
	return true
}

// detectQuotes finds out whether quotes enclose fields or are ordinary
// characters. With commas or semicolons they enclose fields (RFC 4180). The
// sqlite3 shell writes tabs and bars without enclosing quotes.
func (f *File) detectQuotes(literal *bool) error {
	if literal != nil {
		f.Literal = *literal
		return nil
	}
	if f.Separator == ',' || f.Separator == ';' || f.quotedHeader {
		return nil
	}
	around, err := f.readQuotes(false)
	if err != nil {
		return err
	}
	if around.first == "" { // no field begins with a quote
		return nil
	}
	plain, err := f.readQuotes(true)
	switch {
	case err != nil:
		return err
	case plain.whole && (!around.whole || around.broken):
		f.Literal = true
	case around.whole && (!plain.whole || around.needed):
	default:
		return fmt.Errorf("line %d: the quotes of %.40q could enclose a field or be part of its value: use --literal-quotes to keep the quotes, or --literal-quotes=false to remove them", around.line, around.first)
	}
	return nil
}

// quoteReading describes the result of reading the file in one of the two ways.
type quoteReading struct {
	whole  bool   // every row has one field per column
	broken bool   // a quoted field spans several lines
	needed bool   // every quoted field contains a character that requires quotes
	first  string // the first quoted field; "" if there is none
	line   int    // line of that field
}

func (f *File) readQuotes(literal bool) (quoteReading, error) {
	out := quoteReading{whole: true, needed: true}
	p, err := f.parser(f.Separator, literal)
	if err != nil {
		return out, err
	}
	for {
		before := p.lines
		fields, line, err := p.record()
		var bad *syntaxError
		switch {
		case errors.Is(err, io.EOF):
			return out, nil
		case errors.As(err, &bad):
			out.whole = false
			if out.first == "" {
				out.first, out.line = `"`, line
			}
			continue
		case err != nil:
			return out, err
		}
		if len(fields) == 1 && fields[0] == (Field{}) {
			continue // an empty line
		}
		if _, err := f.columnFields(fields); err != nil {
			out.whole = false
		}
		for _, field := range fields {
			if !field.Quoted {
				continue
			}
			if out.first == "" {
				out.first, out.line = `"`+field.Text+`"`, line
			}
			out.broken = out.broken || p.lines > before+1
			out.needed = out.needed && strings.ContainsAny(field.Text, "\"\n\t,;")
		}
	}
}
