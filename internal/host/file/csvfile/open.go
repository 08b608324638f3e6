package csvfile

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// separators are the field separators that Open finds, the most common first.
const separators = ",\t;|"

// searchedLines is how many lines Open reads to find the header and the separator.
const searchedLines = 50

// Open finds the columns and the separator of a table.
func Open(text io.ReadSeeker, o Options) (*File, error) {
	f := &File{text: text, Separator: o.Separator, maxRow: cmp.Or(o.MaxRow, 4<<20), literal: o.Literal != nil && *o.Literal}
	head, err := f.head()
	if err != nil {
		return nil, err
	}
	if len(o.Columns) > 0 {
		err = f.useColumns(o.Columns, head)
	} else {
		err = f.readHeader(o.Names, head)
	}
	if err != nil {
		return nil, err
	}
	quotedHeader := len(o.Columns) == 0 && strings.HasPrefix(head[0], `"`)
	if o.Literal == nil && f.Separator != ',' && f.Separator != ';' && !quotedHeader {
		return f, f.checkQuotes()
	}
	return f, nil
}

// head returns the first lines of the table. It skips empty rows above them, and
// Excel's line "sep=;", which names the separator.
func (f *File) head() (head []string, err error) {
	r, err := f.records(0)
	for err == nil && len(head) < searchedLines {
		if err = r.begin(); err != nil {
			break
		}
		line := strings.TrimRight(r.lines[0], "\r\n")
		unquoted, _, _ := strings.Cut(line, `"`)
		switch {
		case head != nil:
			head = append(head, line)
		case len(line) == len("sep=;") && strings.EqualFold(line[:4], "sep="):
			f.Separator = cmp.Or(f.Separator, line[4])
			f.skip++
		case strings.Trim(line, separators+" ") == "":
			f.skip++
		case strings.Contains(unquoted, "\r"):
			return nil, errors.New(`lines end in \r alone: convert them to \n (tr '\r' '\n')`)
		default:
			head = []string{line}
		}
	}
	if errors.Is(err, io.EOF) {
		return head, nil
	}
	return head, err
}

// candidates returns the separators that the file may have.
func (f *File) candidates() []byte {
	if f.Separator != 0 {
		return []byte{f.Separator}
	}
	return []byte(separators)
}

// split returns the fields of one line, without surrounding spaces.
func split(line string, separator byte) []string {
	r := csv.NewReader(strings.NewReader(line))
	r.Comma = rune(separator)
	fields, err := r.Read()
	if err != nil {
		fields = strings.Split(line, string(separator))
	}
	for i := range fields {
		fields[i] = strings.TrimSpace(fields[i])
	}
	return fields
}

// bestSeparator returns the separator with which line has the most of names,
// ignoring case, and how many it has.
func (f *File) bestSeparator(line string, names []string) (best byte, most int) {
	best = f.candidates()[0]
	for _, separator := range f.candidates() {
		fields := split(line, separator)
		found := 0
		for _, name := range names {
			if slices.ContainsFunc(fields, func(field string) bool { return strings.EqualFold(field, name) }) {
				found++
			}
		}
		if found > most {
			best, most = separator, found
		}
	}
	return best, most
}

// readHeader reads the column names from the first line of head.
func (f *File) readHeader(names, head []string) error {
	if len(head) == 0 {
		return errors.New("the file is empty: its first line must name the columns")
	}
	f.skip++
	separator, found := f.bestSeparator(head[0], names)
	if len(names) > 0 && found == 0 {
		for i, line := range head {
			if _, n := f.bestSeparator(line, names); n >= min(2, len(names)) {
				return fmt.Errorf("line %d does not name the columns, line %d does: remove the lines above that header line", f.skip, f.skip+i)
			}
		}
		return fmt.Errorf("line %d %w: %.80q has none of %s", f.skip, ErrNoNames, head[0], strings.Join(names, ", "))
	}
	f.Separator = separator
	for i, name := range split(head[0], separator) {
		if name != "" {
			f.Columns = append(f.Columns, name)
			f.indexes = append(f.indexes, i)
		}
	}
	if f.Columns == nil {
		return fmt.Errorf("line %d %w", f.skip, ErrNoNames)
	}
	return nil
}

// useColumns sets the columns that the caller has named. It picks the separator
// that splits most of the first rows into that many fields.
func (f *File) useColumns(columns, head []string) error {
	f.Columns = columns
	for i := range columns {
		f.indexes = append(f.indexes, i)
	}
	fit := f.candidates()
	if len(fit) > 1 && len(columns) > 1 && len(head) > 0 {
		fit = slices.DeleteFunc(fit, func(separator byte) bool { return !fits(head, separator, len(columns)) })
		if len(fit) == 0 {
			return fmt.Errorf("no separator splits the lines into %d fields, one for each column: %.80q; set --separator, or correct --columns", len(columns), head[0])
		}
		if len(fit) > 1 {
			return fmt.Errorf("either %q or %q could be the field separator in %.80q: set --separator", fit[0], fit[1], head[0])
		}
	}
	f.Separator = fit[0]
	if len(head) == 0 {
		return nil
	}
	if _, found := f.bestSeparator(head[0], columns); found == len(columns) {
		return fmt.Errorf("line %d already names the columns: remove --columns", f.skip+1)
	}
	return nil
}

// fits reports whether most rows in lines have width fields.
func fits(lines []string, separator byte, width int) bool {
	r := csv.NewReader(strings.NewReader(strings.Join(lines, "\n")))
	r.Comma = rune(separator)
	r.FieldsPerRecord = -1
	r.LazyQuotes = true
	rows, _ := r.ReadAll() // with these settings, only a bad separator is an error
	all := len(rows)
	return 2*len(slices.DeleteFunc(rows, func(row []string) bool { return len(row) != width })) > all
}

// checkQuotes refuses a file in which quotes may be ordinary characters, as the
// sqlite3 shell writes them between tabs or bars. A spreadsheet quotes only
// fields that need it, and a stray quote joins several rows into one field.
func (f *File) checkQuotes() error {
	opens := false // some field begins with a quote
	f.literal = true
	err := f.Rows(func(row Row) error {
		opens = opens || row.Err != nil || slices.ContainsFunc(row.Fields, func(field Field) bool { return strings.HasPrefix(field.Text, `"`) })
		return nil
	})
	if err != nil || !opens {
		return err
	}
	f.literal = false
	doubtful := func(field Field) bool {
		joinsRows := strings.Contains(field.Text, "\n") && strings.Contains(field.Text, string(f.Separator))
		needless := !strings.ContainsAny(field.Text, "\"\n"+separators)
		return field.Quoted && (joinsRows || needless)
	}
	return f.Rows(func(row Row) error {
		if errors.Is(row.Err, csv.ErrQuote) || errors.Is(row.Err, csv.ErrBareQuote) || slices.ContainsFunc(row.Fields, doubtful) {
			return fmt.Errorf("line %d: quotes could enclose a field or be part of its value: use --literal-quotes to keep the quotes, or --literal-quotes=false to remove them", row.Line)
		}
		return nil
	})
}
