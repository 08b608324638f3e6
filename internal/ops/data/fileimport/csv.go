package fileimport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/file/csvfile"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
)

// Format holds the options for CSV files. Their zero values detect the format.
type Format struct {
	csvfile.Options
	Null    []string // unquoted texts that mean NULL; nil: the empty field
	Decimal byte     // '.' or ','; 0: detect it from the numbers
}

// CSV is a source of rows in a CSV file.
type CSV struct {
	fileText
	Notes []string // what was detected in the file, for the user

	file     *csvfile.File
	table    Table
	kinds    []kind // of the file's columns
	booleans []bool // for each column, whether all its values are words for true and false
	escape   bool   // backslashes begin escapes, as in tab-separated files of PostgreSQL and MySQL
	null     []string
	format   Format
}

// NewCSV opens a CSV file for a table. The columns of the table help to find
// the header line and the numeric columns.
func NewCSV(text *io.SectionReader, table Table, format Format) (*CSV, error) {
	c := &CSV{fileText: fileText{text}, table: table, format: format}
	c.null = append([]string{`\N`}, format.Null...) // how PostgreSQL and MySQL write NULL
	c.format.Names = append(slices.Clone(table.Columns), table.Computed...)
	var err error
	c.file, err = csvfile.Open(text, c.format.Options)
	if errors.Is(err, csvfile.ErrNoNames) {
		err = fmt.Errorf("%w: add a header line, or give the names with --columns", err)
	}
	if err != nil {
		return nil, err
	}
	var errs []error
	for i, name := range c.file.Columns {
		c.kinds, c.booleans = append(c.kinds, table.kind(name)), append(c.booleans, true)
		if !contains(table.Columns, name) {
			errs = append(errs, table.Unknown(name))
		}
		if contains(c.file.Columns[:i], name) {
			errs = append(errs, fmt.Errorf("column %s appears twice", name))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	return c, c.detect()
}

// detect finds the decimal mark and the boolean columns. It also collects notes
// about likely mistakes: a misplaced quote joins many rows into one field, the
// key "a-1 " is not "a-1", and the number 17 is not the text '17'.
func (c *CSV) detect() error {
	found := decimalMarks{sure: map[byte]string{}}
	var long, spaced, numbers, escapes, nulls, words, empty occurrences
	var last csvfile.Row
	allQuoted := true
	word, others := "", false // the first word that may mean NULL; whether some backslashes begin no escape
	err := c.file.Rows(func(r csvfile.Row) error {
		last = r
		for i, f := range r.Fields {
			at := place{r.Line, c.file.Columns[i]}
			allQuoted = allQuoted && f.Quoted
			if !f.Quoted && c.file.Separator == '\t' && strings.Contains(f.Text, `\`) {
				if f.Text == `\N` {
					nulls.add(at)
				} else {
					escapes.add(at)
					others = others || !escaped.MatchString(f.Text)
				}
			}
			switch {
			case c.kinds[i] >= integer:
				if word := strings.TrimSpace(f.Text); word != "" && !slices.Contains(c.null, word) {
					found.add(word, c.kinds[i], at)
					_, ok := parseBool(word)
					c.booleans[i] = c.booleans[i] && ok
				}
			case f.Quoted && f.Text == "":
				empty.add(at)
			case f.Quoted && strings.Contains(f.Text, "\n"):
				long.add(at)
			case !f.Quoted && strings.TrimSpace(f.Text) != f.Text:
				spaced.add(at)
			case !f.Quoted && slices.Contains(nullWords, f.Text) && !slices.Contains(c.null, f.Text):
				words.add(at)
				word = cmp.Or(word, f.Text)
			case !f.Quoted && c.kinds[i] == anything:
				if t := sqlvalue.ParseField(f.Text).Type; t == record.Integer || t == record.Real {
					numbers.add(at)
				}
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	long.note(c, "%d text fields span several lines, the first in %s")
	spaced.note(c, "%d text fields keep their leading or trailing spaces, the first in %s")
	numbers.note(c, "%d fields are stored as numbers, because their column accepts any type, the first in %s: "+
		"quote the fields that should be text")
	words.note(c, "%d text fields are "+word+" or similar, the first in %s: add --null "+word+" to store that value as NULL")
	if allQuoted {
		empty.note(c, `%d text fields are the empty text and not NULL, the first in %s: for NULL, export the file without quotes around every field`)
	}
	if len(last.Fields) > 0 && totalLabel.MatchString(last.Fields[0].Text) {
		c.Notes = append(c.Notes, fmt.Sprintf("line %d (%.40q) is read as a row: remove it if it holds totals", last.Line, last.Fields[0].Text))
	}
	c.escape = nulls.n > 0 && !others
	if c.escape {
		escapes.note(c, `%d text fields have PostgreSQL or MySQL escapes, the first in %s: `+
			`\t, \n and \\ are read as a tab, a newline and a backslash`)
	} else if !others {
		escapes.note(c, `%d text fields keep their backslashes, the first in %s: `+
			`if these are PostgreSQL or MySQL escapes for tabs, newlines and backslashes, export the table as CSV instead`)
	}
	if c.format.Decimal != 0 {
		return nil
	}
	c.format.Decimal, err = found.decimal(c.file.Separator)
	if c.format.Decimal == ',' {
		c.Notes = append(c.Notes, "numbers have a decimal comma: "+found.sure[','])
	}
	return err
}

// nullWords are texts that programs write for NULL. They may also be ordinary
// texts.
var nullWords = []string{"NULL", "null", "(null)", "<null>", "None", "NaN", "nan", "#N/A", "N/A"}

// totalLabel matches what spreadsheets write at the beginning of a row of totals.
var totalLabel = regexp.MustCompile(`(?i)^\s*(grand )?(totals?|sum)[\s:]*$`)

// escaped matches a text in which every backslash begins an escape.
var (
	escaped  = regexp.MustCompile(`^([^\\]|\\[bfnrtv\\])*$`)
	unescape = strings.NewReplacer(`\b`, "\b", `\f`, "\f", `\n`, "\n", `\r`, "\r", `\t`, "\t", `\v`, "\v", `\\`, `\`)
)

// place is the position of a field in a file.
type place struct {
	line   int
	column string
}

func (p place) String() string { return fmt.Sprintf("line %d, column %s", p.line, p.column) }

// occurrences counts fields with a property, and remembers the first.
type occurrences struct {
	n     int
	first place
}

func (o *occurrences) add(at place) {
	o.n++
	if o.n == 1 {
		o.first = at
	}
}

func (o *occurrences) note(c *CSV, format string) {
	if o.n > 0 {
		c.Notes = append(c.Notes, fmt.Sprintf(format, o.n, o.first))
	}
}

// Each implements [Source].
func (c *CSV) Each(ctx context.Context, fn func(Row) error) error {
	return c.file.Rows(func(from csvfile.Row) error {
		r := Row{Place: fmt.Sprintf("line %d", from.Line), Columns: slices.Clone(c.file.Columns), Err: from.Err}
		var wrong []string
		for i, f := range from.Fields {
			v, err := c.value(i, f)
			if err != nil {
				wrong = append(wrong, fmt.Sprintf("column %s: %v", c.file.Columns[i], err))
			}
			r.Values = append(r.Values, v)
		}
		if len(wrong) > 0 {
			r.Err = errors.New(strings.Join(wrong, "; "))
		}
		return errors.Join(fn(r), ctx.Err())
	})
}

// value converts a field to the type of its column.
func (c *CSV) value(i int, f csvfile.Field) (record.Value, error) {
	column, k := c.file.Columns[i], c.kinds[i]
	if k >= integer {
		if slices.Contains(c.null, strings.TrimSpace(f.Text)) {
			return record.Value{}, nil
		}
		is, word := parseBool(f.Text)
		if word && c.booleans[i] {
			return record.Of(is), nil
		}
		v, err := parseNumber(f.Text, k, c.format.Decimal)
		switch {
		case k == integer && sqlvalue.Shortened(f.Text):
			err = fmt.Errorf("%q %w. If the number is exact, write it with a lower-case e instead", f.Text, errShortened)
		case errors.Is(err, errNoNumber) && word:
			err = fmt.Errorf("%.40q %w. The words true and false are accepted only in a column with no other values: correct the other values, or write true as 1 and false as 0", f.Text, err)
		case errors.Is(err, errNoNumber):
			err = fmt.Errorf("%.40q %w: correct it, or use --null %.40q if it means NULL", f.Text, err, f.Text)
		case err != nil:
			err = fmt.Errorf("%.40q %w", f.Text, err)
		}
		return v, err
	}
	switch {
	case f.Quoted:
		return record.Value{Type: record.Text, Data: f.Text}, nil
	case slices.Contains(c.null, f.Text):
		return record.Value{}, nil
	case f.Text == "" && c.format.Null == nil && (!contains(c.table.Required, column) || contains(c.table.Key, column)):
		return record.Value{}, nil
	case sqlvalue.Shortened(f.Text):
		return record.Value{}, fmt.Errorf("%q %w. If the value is text, quote it instead", f.Text, errShortened)
	case c.escape:
		f.Text = unescape.Replace(f.Text)
	}
	v := record.Value{Type: record.Text, Data: f.Text}
	if k == anything || strings.HasPrefix(f.Text, "x'") {
		v = sqlvalue.ParseField(f.Text)
	}
	return v, nil
}
