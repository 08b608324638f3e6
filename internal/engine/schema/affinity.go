package schema

import (
	"regexp"
	"slices"
	"strings"
)

// Affinity says how SQLite converts values that are stored in a column.
type Affinity int

// The affinities of section 3 of https://www.sqlite.org/datatype3.html.
const (
	AffinityBlob    Affinity = iota // values are stored unchanged
	AffinityText                    //
	AffinityNumeric                 // INTEGER and NUMERIC
	AffinityReal                    //
)

// Affinity returns the affinity of a column of t with the given declared type.
// In a STRICT table, ANY stores values unchanged.
func (t Table) Affinity(declared string) Affinity {
	has := func(parts ...string) bool {
		return slices.ContainsFunc(parts, func(p string) bool { return strings.Contains(declared, p) })
	}
	switch {
	case t.Strict && declared == "ANY":
		return AffinityBlob
	case has("INT"):
		return AffinityNumeric
	case has("CHAR", "CLOB", "TEXT"):
		return AffinityText
	case has("BLOB"), declared == "":
		return AffinityBlob
	case has("REAL", "FLOA", "DOUB"):
		return AffinityReal
	}
	return AffinityNumeric
}

// numberTypes matches the types for which numeric affinity is right. Times and truth values are
// stored as numbers, or as texts that do not look like numbers.
var numberTypes = regexp.MustCompile(`INT|^(NUM|DEC|BOOL|BIT|DATE|TIME|YEAR|MONEY|(BIG|SMALL)?SERIAL)`)

// ConvertsText reports whether a declared type such as UUID probably stands for text, although
// SQLite turns text that looks like a number into that number. It does not apply to STRICT tables.
func ConvertsText(declared string) bool {
	return Table{}.Affinity(declared) == AffinityNumeric && !numberTypes.MatchString(declared)
}
