package fileimport

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// kind is the type of values in a column. It follows SQLite's affinity, except
// for type names that SQLite does not know, such as DATE: their columns hold
// text here.
type kind int

const (
	anything kind = iota // values keep the type that they are written with
	text
	integer
	number
)

// kindOf applies
// https://www.sqlite.org/datatype3.html#determination_of_column_affinity to the
// type names that it mentions.
func kindOf(declared string) kind {
	for _, k := range []struct {
		part string
		kind kind
	}{
		{"INT", integer}, {"CHAR", text}, {"CLOB", text}, {"TEXT", text}, {"BLOB", anything},
		{"REAL", number}, {"FLOA", number}, {"DOUB", number}, {"NUM", number}, {"DEC", number}, {"BOOL", number},
		{"ANY", anything},
	} {
		if strings.Contains(strings.ToUpper(declared), k.part) {
			return k.kind
		}
	}
	if declared == "" {
		return anything
	}
	return text // for example DATE, JSON or UUID; SQLite would convert texts that look like numbers
}

// numberForms matches numbers by their decimal mark. The other mark may
// separate groups of thousands.
var numberForms = map[byte]*regexp.Regexp{
	'.': regexp.MustCompile(`^[+-]?((\d*\.\d+|\d+\.?)([eE][+-]?\d+)?|[1-9]\d{0,2}(,\d{3})+(\.\d+)?)$`),
	',': regexp.MustCompile(`^[+-]?((\d*,\d+|\d+,?)([eE][+-]?\d+)?|[1-9]\d{0,2}(\.\d{3})+(,\d+)?)$`),
}

// spaced matches numbers with spaces or apostrophes between groups of
// thousands. These have no other meaning.
var spaced = regexp.MustCompile(`^[+-]?\d{1,3}([ \x{a0}\x{202f}'’]\d{3})+([.,]\d+)?$`)

func ungroup(s string) string {
	s = strings.TrimSpace(s)
	if strings.ContainsAny(s, " \u00a0\u202f'’") && spaced.MatchString(s) {
		return strings.NewReplacer(" ", "", "\u00a0", "", "\u202f", "", "'", "", "’", "").Replace(s)
	}
	return s
}

func otherMark(mark byte) byte { return '.' + ',' - mark }

// ambiguous reports whether a number's mark may be a decimal mark or separate
// thousands.
func ambiguous(s string) bool {
	s = ungroup(s)
	return strings.ContainsAny(s, ".,") && numberForms['.'].MatchString(s) && numberForms[','].MatchString(s)
}

// decimalMarks finds the decimal mark of a file from its numbers.
type decimalMarks struct {
	sure     map[byte]string // for each mark, an example that permits only this mark, with its place
	maybe    string          // message about an example that permits both marks
	fraction bool            // the example of maybe has a point and is in a column of real numbers
}

func (m *decimalMarks) add(s string, k kind, at place) {
	s = ungroup(s)
	i := strings.LastIndexAny(s, ".,")
	if i < 0 || m.sure[s[i]] != "" && len(s)-i != len(".000") && strings.IndexAny(s, ".,") == i {
		return // the number adds no information
	}
	point, comma := numberForms['.'].MatchString(s), numberForms[','].MatchString(s)
	fraction := s[i] == '.' && k != integer
	switch {
	case point && comma && (m.maybe == "" || m.fraction && !fraction):
		m.fraction = fraction
		m.maybe = fmt.Sprintf("%s (%s) may be %s or %s: use --decimal %c for the first, --decimal %c for the second",
			s, at, s[:i]+s[i+1:], s[:i]+"."+s[i+1:], otherMark(s[i]), s[i])
	case point && !comma && m.sure['.'] == "":
		m.sure['.'] = fmt.Sprintf("%s (%s)", s, at)
	case comma && !point && m.sure[','] == "":
		m.sure[','] = fmt.Sprintf("%s (%s)", s, at)
	}
}

// decimal returns the decimal mark. If commas separate the fields, fractions
// must have a point. But a spreadsheet may have written points between the
// thousands of integers, so that case is an error.
func (m *decimalMarks) decimal(separator byte) (byte, error) {
	point, comma := m.sure['.'], m.sure[',']
	switch {
	case point != "" && comma != "":
		return 0, fmt.Errorf("%s has a decimal point, but %s has a decimal comma: "+
			"use one format for all numbers, or choose the decimal mark with --decimal", point, comma)
	case comma != "":
		return ',', nil
	case point != "", m.maybe == "", separator == ',' && m.fraction:
		return '.', nil
	}
	return 0, errors.New(m.maybe)
}

// boolWords are the words for true and false in databases and in the languages
// of Excel.
var boolWords = map[string]bool{
	"TRUE": true, "FALSE": false, "T": true, "F": false, "YES": true, "NO": false, "Y": true, "N": false,
	"WAHR": true, "FALSCH": false, "VRAI": true, "FAUX": false, "VERDADERO": true, "FALSO": false, "VERO": true, "VERDADEIRO": true,
	"WAAR": true, "ONWAAR": false, "PRAWDA": true, "FAŁSZ": false, "PRAVDA": true, "NEPRAVDA": false, "SANT": true, "FALSKT": false,
	"SAND": true, "FALSK": false, "SANN": true, "USANN": false, "TOSI": true, "EPÄTOSI": false, "IGAZ": true, "HAMIS": false,
	"ИСТИНА": true, "ЛОЖЬ": false,
}

// parseBool parses a word for true or false.
func parseBool(s string) (is, ok bool) {
	is, ok = boolWords[strings.ToUpper(strings.TrimSpace(s))]
	return is, ok
}

var (
	errNoNumber  = errors.New("is not a number")
	errShortened = errors.New("looks like a long number that a spreadsheet shortened, so digits are missing: " +
		"format the column as text in the spreadsheet and save it again")
)

// parseNumber parses a field of a numeric column. An empty field is NULL; true
// and false are 1 and 0.
func parseNumber(s string, k kind, decimal byte) (record.Value, error) {
	s = ungroup(s)
	if s != "" && strings.Trim(s, "+-0123456789") == "" {
		if i, err := strconv.ParseInt(s, 10, 64); err == nil {
			return record.Of(i), nil
		}
	}
	if decimal == '.' && s != "" && strings.Trim(s, "+-.0123456789") == "" && strings.Contains(s, ".") {
		if f, err := strconv.ParseFloat(s, 64); err == nil {
			return record.Value{Type: record.Real, Real: f}, nil
		}
	}
	switch strings.ToLower(s) {
	case "":
		return record.Value{}, nil
	case "true":
		return record.Of(true), nil
	case "false":
		return record.Of(false), nil
	case "inf":
		return record.Value{Type: record.Real, Real: math.Inf(1)}, nil
	case "-inf":
		return record.Value{Type: record.Real, Real: math.Inf(-1)}, nil
	}
	if !numberForms[decimal].MatchString(s) {
		return record.Value{}, errNoNumber
	}
	s = strings.ReplaceAll(strings.ReplaceAll(s, string(otherMark(decimal)), ""), string(decimal), ".")
	if !strings.ContainsAny(s, ".eE") {
		i, err := strconv.ParseInt(s, 10, 64)
		if err == nil {
			return record.Of(i), nil
		}
		if k == integer {
			return record.Value{}, errors.New("does not fit in 64 bits")
		}
	}
	f, err := strconv.ParseFloat(s, 64)
	if err != nil {
		return record.Value{}, errors.New("is out of range")
	}
	return record.Value{Type: record.Real, Real: f}, nil
}
