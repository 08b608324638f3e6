package postgres

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

const (
	binaryHeader  = "PGCOPY\n\xff\r\n\x00" + "\x00\x00\x00\x00" + "\x00\x00\x00\x00" // signature, flags, size of extensions
	binaryTrailer = "\xff\xff"
	maxCopyNull   = 255 // bytes of the text for NULL, which a row may repeat for each column
)

// copyFormat says how COPY writes rows: as text, unless csv or binary is set.
type copyFormat struct {
	csv, binary bool
	header      bool
	delimiter   byte
	null        string

	// Only for CSV.
	quote, escape byte
	forced        []string // columns whose values are always quoted
	forceAll      bool
}

// apply sets the options of a statement, and the defaults for the others.
func (f *copyFormat) apply(options map[string]string) error {
	switch strings.ToLower(cmp.Or(options["format"], "text")) {
	case "text":
		f.delimiter = '\t'
		f.null = `\N`
	case "csv":
		f.csv = true
		f.delimiter = ','
		f.quote = '"'
	case "binary":
		f.binary = true
	default:
		return sqlstate.BadSetting.Errorf("COPY has no format %.40q", options["format"]).WithHint("Use text, csv or binary.")
	}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if err := f.set(name, options[name]); err != nil {
			return errorOf(err).In("COPY option " + name)
		}
	}
	f.escape = cmp.Or(f.escape, f.quote)
	switch {
	case f.binary:
	case f.delimiter == f.quote, !f.csv && strings.IndexByte(`\.abcdefghijklmnopqrstuvwxyz0123456789`, f.delimiter) >= 0:
		return sqlstate.BadSetting.Errorf("the delimiter %q has another meaning in this format", f.delimiter).WithHint("Choose another DELIMITER.")
	case len(f.null) > maxCopyNull, strings.ContainsAny(f.null, f.special()):
		return sqlstate.BadSetting.Errorf("COPY option null: want at most %d bytes, without the delimiter, the quote or a line break", maxCopyNull)
	}
	return nil
}

func (f *copyFormat) set(name, value string) (err error) {
	switch name {
	case "encoding":
		_, err = known["client_encoding"].check(value)
	case "header":
		value, err = boolean(value)
		f.header = value == "on"
	case "null":
		f.null = value
	case "delimiter":
		f.delimiter, err = oneCharacter(value)
	case "quote":
		f.quote, err = oneCharacter(value)
	case "escape":
		f.escape, err = oneCharacter(value)
	}
	if !f.csv && (name == "quote" || name == "escape" || name == "force_quote") {
		return sqlstate.NotSupported.Errorf("it needs FORMAT csv")
	}
	if f.binary && (name == "delimiter" || name == "null" || f.header) {
		return sqlstate.NotSupported.Errorf("it needs FORMAT text or csv")
	}
	return err
}

func oneCharacter(value string) (byte, error) {
	if len(value) != 1 || value[0] >= 0x80 || value == "\r" || value == "\n" {
		return 0, sqlstate.BadSetting.Errorf("want one ASCII character other than a line break")
	}
	return value[0], nil
}

// special returns the characters that would end a value or start a quoted one.
func (f *copyFormat) special() string { return string([]byte{f.delimiter, f.quote, '\r', '\n'}) }

// appendRow appends one row. A nil value is NULL. Forced says which values CSV must quote.
func (f *copyFormat) appendRow(b []byte, values [][]byte, forced []bool) []byte {
	if f.binary {
		return appendBinaryRow(b, values)
	}
	special := f.special()
	for i, v := range values {
		if i > 0 {
			b = append(b, f.delimiter)
		}
		switch {
		case v == nil:
			b = append(b, f.null...)
		case !f.csv:
			b = f.appendEscaped(b, v)
		case forced[i], string(v) == f.null, bytes.ContainsAny(v, special), len(values) == 1 && string(v) == `\.`: // this line would end the data
			b = f.appendQuoted(b, v)
		default:
			b = append(b, v...)
		}
	}
	return append(b, '\n')
}

func (f *copyFormat) appendEscaped(b, value []byte) []byte {
	for _, c := range value {
		switch {
		case '\b' <= c && c <= '\r':
			b = append(b, '\\', "btnvfr"[c-'\b'])
		case c == '\\', c == f.delimiter:
			b = append(b, '\\', c)
		default:
			b = append(b, c)
		}
	}
	return b
}

func (f *copyFormat) appendQuoted(b, value []byte) []byte {
	b = append(b, f.quote)
	for _, c := range value {
		if c == f.quote || c == f.escape {
			b = append(b, f.escape)
		}
		b = append(b, c)
	}
	return append(b, f.quote)
}

func appendBinaryRow(b []byte, values [][]byte) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(len(values)))
	for _, v := range values {
		size := uint32(len(v))
		if v == nil {
			size = math.MaxUint32
		}
		b = append(binary.BigEndian.AppendUint32(b, size), v...)
	}
	return b
}
