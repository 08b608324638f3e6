// Package pgvalue converts between SQLite's values and the text and binary forms of PostgreSQL.
//
// In PostgreSQL a column has a type; in SQLite only a value has one. So a result's column gets a
// [Type] that holds all of its values exactly: see [Kinds].
package pgvalue

import (
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// Type is a type of PostgreSQL, by its OID.
type Type uint32

// The types of results. Parameters may have others.
const (
	Unknown Type = 0
	Bool    Type = pgtype.BoolOID
	Bytea   Type = pgtype.ByteaOID
	Int8    Type = pgtype.Int8OID
	Text    Type = pgtype.TextOID
	Float8  Type = pgtype.Float8OID
	Numeric Type = pgtype.NumericOID // integers and real numbers

	Date        Type = pgtype.DateOID
	Timestamp   Type = pgtype.TimestampOID
	Timestamptz Type = pgtype.TimestamptzOID
)

// JSON is the type of casts to json and jsonb.
const JSON Type = pgtype.JSONOID

// UUID is the type of casts to uuid.
const UUID Type = pgtype.UUIDOID

// JSONB is a type that only parameters have.
const JSONB Type = pgtype.JSONBOID

// anyArray is an array whose elements have an unknown type.
const anyArray Type = 2277

// Column is a column of a result or a table.
type Column struct {
	Name string
	Type Type

	// Only a table's columns have these.
	Format  Type // JSON, UUID or a time, if the column declares one; SQLite keeps these as text
	NotNull bool
}

// Declared returns the column of a table that has this declared type.
func Declared(name, declared string) Column {
	c := Column{Name: name, Type: OfColumn(declared)}
	if t, _ := Named(declared); t == JSON || t == UUID {
		c.Format = t
	} else if c.Type.IsTime() {
		c.Format = c.Type
	}
	if c.Format == UUID || strings.EqualFold(declared, "string") { // so that a parameter such as 0012 stays text
		c.Type = Text
	}
	return c
}

// OfDeclared returns the type for the declared type of a column of SQLite. It follows SQLite's
// rules of affinity: https://www.sqlite.org/datatype3.html
func OfDeclared(declared string) Type {
	declared = strings.ToUpper(declared)
	for _, rule := range [...]struct {
		part string
		t    Type
	}{
		{"INT", Int8}, {"CHAR", Text}, {"CLOB", Text}, {"TEXT", Text}, {"BLOB", Bytea}, {"BYTEA", Bytea},
		{"REAL", Float8}, {"FLOA", Float8}, {"DOUB", Float8}, {"BOOL", Bool}, {"NUM", Numeric}, {"DEC", Numeric},
	} {
		if strings.Contains(declared, rule.part) {
			return rule.t
		}
	}
	return Unknown
}

// OfColumn is [OfDeclared] with the types for times, which SQLite lacks.
func OfColumn(declared string) Type {
	name, _, _ := strings.Cut(declared, "(")
	if t, _ := Named(name); t.IsTime() {
		return t
	}
	if strings.EqualFold(name, "datetime") {
		return Timestamp
	}
	return OfDeclared(declared)
}

// Plain returns the type of a result that holds the values of a parameter of type t.
func (t Type) Plain() Type {
	switch t {
	case Unknown, pgtype.UnknownOID:
		return Unknown
	case pgtype.Int2OID, pgtype.Int4OID, pgtype.OIDOID:
		return Int8
	case pgtype.Float4OID:
		return Float8
	case pgtype.VarcharOID, pgtype.BPCharOID, pgtype.NameOID, pgtype.IntervalOID, pgtype.TimeOID, pgtype.UUIDOID, JSON, JSONB:
		return Text
	}
	return t
}

// IsNumber reports whether SQLite holds the values of a result's type as numbers. That includes booleans.
func (t Type) IsNumber() bool { return t == Int8 || t == Float8 || t == Numeric || t == Bool }

// Element returns the type of the elements of an array; Unknown if t is no array.
func (t Type) Element() Type {
	element, _ := t.element()
	return element
}

// Named returns the type that a cast names, if a value of SQLite can have it.
func Named(name string) (Type, bool) {
	switch strings.ToLower(name) {
	case "int", "integer", "bigint", "smallint", "int2", "int4", "int8", "oid":
		return Int8, true
	case "real", "float", "float4", "float8", "double precision":
		return Float8, true
	case "numeric", "decimal":
		return Numeric, true
	case "text", "varchar", "character varying", "character", "char", "bpchar", "name":
		return Text, true
	case "bytea", "blob":
		return Bytea, true
	case "bool", "boolean":
		return Bool, true
	case "json", "jsonb":
		return pgtype.JSONOID, true
	case "uuid":
		return pgtype.UUIDOID, true
	case "date":
		return pgtype.DateOID, true
	case "timestamp", "timestamp without time zone":
		return pgtype.TimestampOID, true
	case "timestamptz", "timestamp with time zone":
		return pgtype.TimestamptzOID, true
	}
	return Unknown, false
}

// Entry describes a type as PostgreSQL's catalog does.
type Entry struct {
	OID, ArrayOID int64
	Name, Shown   string
	Size          int // bytes of the binary form; -1 if they vary
	Category      string
}

// Known has the types that columns and parameters can have.
var Known = []Entry{
	{16, 1000, "bool", "boolean", 1, "B"},
	{17, 1001, "bytea", "bytea", -1, "U"},
	{19, 1003, "name", "name", 64, "S"},
	{20, 1016, "int8", "bigint", 8, "N"},
	{21, 1005, "int2", "smallint", 2, "N"},
	{23, 1007, "int4", "integer", 4, "N"},
	{25, 1009, "text", "text", -1, "S"},
	{26, 1028, "oid", "oid", 4, "N"},
	{114, 199, "json", "json", -1, "U"},
	{700, 1021, "float4", "real", 4, "N"},
	{701, 1022, "float8", "double precision", 8, "N"},
	{1042, 1014, "bpchar", "character", -1, "S"},
	{1043, 1015, "varchar", "character varying", -1, "S"},
	{1082, 1182, "date", "date", 4, "D"},
	{1114, 1115, "timestamp", "timestamp without time zone", 8, "D"},
	{1184, 1185, "timestamptz", "timestamp with time zone", 8, "D"},
	{1700, 1231, "numeric", "numeric", -1, "N"},
	{2950, 2951, "uuid", "uuid", 16, "U"},
	{3802, 3807, "jsonb", "jsonb", -1, "U"},
}

// entry describes t. Arrays and unknown types count as text.
func (t Type) entry() Entry {
	if i := slices.IndexFunc(Known, func(e Entry) bool { return Type(e.OID) == t }); i >= 0 {
		return Known[i]
	}
	return Text.entry()
}

// String returns the name by which PostgreSQL lists a type of a result.
func (t Type) String() string { return t.entry().Shown }

// Size returns the bytes of the binary form; -1 if they vary.
func (t Type) Size() int16 { return int16(t.entry().Size) }

// Array returns the type of an array with elements of type t.
func (t Type) Array() Type {
	if t == Unknown {
		return anyArray
	}
	if element, ok := types().TypeForOID(uint32(t)); ok {
		if array, ok := types().TypeForName("_" + element.Name); ok {
			return Type(array.OID)
		}
	}
	return pgtype.TextArrayOID
}

// OrText returns t, with text in place of what is unknown.
func (t Type) OrText() Type {
	switch t {
	case Unknown:
		return Text
	case anyArray:
		return pgtype.TextArrayOID
	}
	return t
}

// Kinds is the set of the kinds of values that a column has. NULL fits every type, and is no kind.
type Kinds uint16

const (
	zeroOrOne Kinds = 1 << iota
	smallInteger
	largeInteger // a float8 would round it
	realNumber
	text
	badText
	blob
	plainText // not in braces, as the text form of an array is
	dateText  // such as 2006-01-02, and no other kind
	timeText  // a date with a time, and no other kind
)

// Add adds the kind of v.
func (k *Kinds) Add(v record.Value) {
	switch v.Type {
	case record.Integer:
		switch {
		case v.Int == 0 || v.Int == 1:
			*k |= zeroOrOne
		case -1<<53 <= v.Int && v.Int <= 1<<53:
			*k |= smallInteger
		default:
			*k |= largeInteger
		}
	case record.Real:
		*k |= realNumber
	case record.Text:
		if _, isTime := parseTime(v.Data); isTime && len(v.Data) == len(time.DateOnly) {
			*k |= dateText
			return
		} else if isTime {
			*k |= timeText
			return
		}
		if *k |= text; !utf8.ValidString(v.Data) || strings.IndexByte(v.Data, 0) >= 0 {
			*k |= badText
		}
		if !strings.HasPrefix(v.Data, "{") || !strings.HasSuffix(v.Data, "}") {
			*k |= plainText
		}
	case record.Blob:
		*k |= blob
	}
}

// HasBadText reports whether a text is not UTF-8 or has a NUL byte. No type can hold such a text.
func (k Kinds) HasBadText() bool { return k&badText != 0 }

// Fit reports whether a column of type t holds all these kinds exactly. A text column holds numbers
// and blobs as PostgreSQL prints them.
func (k Kinds) Fit(t Type) bool {
	switch t {
	case Bool:
		return k&^zeroOrOne == 0
	case Int8:
		return k&^(zeroOrOne|smallInteger|largeInteger) == 0
	case Float8:
		return k&^(zeroOrOne|smallInteger|realNumber) == 0
	case Numeric:
		return k&(text|dateText|timeText|blob) == 0
	case Date:
		return k&^dateText == 0
	case Timestamp, Timestamptz:
		return k&^(dateText|timeText) == 0
	case Bytea:
		return k&^blob == 0
	case pgtype.TextArrayOID, pgtype.Int8ArrayOID, pgtype.BoolArrayOID: // the catalog has such columns, in their text form
		return k&^text == 0
	}
	return t == Text
}

// Choose returns the type for a column with these kinds: the expected type if they fit it, and else
// the narrowest that they fit.
func (k Kinds) Choose(expected Type) Type {
	if k == 0 {
		return expected.OrText()
	}
	for _, t := range [...]Type{expected, Int8, Float8, Numeric, Bytea} {
		if t != Text && k.Fit(t) {
			return t
		}
	}
	return Text
}
