package pgcatalog

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgcatalog/pgselect"
)

// types are the types that columns and parameters can have.
var types = []struct {
	oid, array  int64
	name, shown string
	size        int
	category    string
}{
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

var namespaces = map[int64]string{11: "pg_catalog", 2200: "public", 13000: "information_schema"}

// keywords need quotes as names in PostgreSQL: https://www.postgresql.org/docs/15/sql-keywords-appendix.html
// The last line adds those that only SQLite reserves, because tools put such names into statements.
var keywords = strings.Fields(`all analyse analyze and any array as asc asymmetric authorization between bigint binary
	bit boolean both case cast char character check coalesce collate collation column concurrently constraint create
	cross current_catalog current_date current_role current_schema current_time current_timestamp current_user dec
	decimal default deferrable desc distinct do else end except exists extract false fetch float for foreign freeze from
	full grant greatest group grouping having ilike in initially inner inout int integer intersect interval into is
	isnull join lateral leading least left like limit localtime localtimestamp national natural nchar none normalize not
	notnull null nullif numeric offset on only or order out outer overlaps overlay placing position precision primary
	real references returning right row select session_user setof similar smallint some substring symmetric table
	tablesample then time timestamp to trailing treat trim true union unique user using values varchar variadic verbose
	when where window with
	add alter autoincrement commit delete drop escape index insert nothing raise set transaction update`)

var plainName = regexp.MustCompile(`^[a-z_][a-z0-9_]*$`)

func quoteIdent(name string) string {
	if plainName.MatchString(name) && !slices.Contains(keywords, name) {
		return name
	}
	return schema.Quote(name)
}

// parseIdent returns the parts of a name such as public."Some table".
func parseIdent(text string) (parts []string) {
	for _, part := range sqltext.Split(sqltext.Lex(text), ".") {
		name := schema.Lower(sqltext.Text(part))
		if len(part) == 1 && part[0].Kind == sqltext.Name {
			name = part[0].Ident()
		}
		parts = append(parts, name)
	}
	return parts
}

// nameOf returns the name that an OID stands for, and else its digits.
func (c *catalog) nameOf(kind pgselect.Kind, oid int64) (record.Value, error) {
	name := ""
	switch kind {
	case pgselect.Namespace:
		name = namespaces[oid]
	case pgselect.Type:
		for _, t := range types {
			name = cmp.Or(name, map[int64]string{t.oid: t.shown, t.array: t.shown + "[]"}[oid])
		}
	case pgselect.Class:
		m, err := c.load()
		if err != nil {
			return record.Value{}, err
		}
		if r := m.byOID[oid]; r != nil {
			name = quoteIdent(r.name)
		}
	}
	return record.Of(cmp.Or(name, strconv.FormatInt(oid, 10))), nil
}

// oidOf returns the OID for a name, or for its own digits; NULL if there is none.
func (c *catalog) oidOf(kind pgselect.Kind, written string) (record.Value, error) {
	if oid, err := strconv.ParseInt(written, 10, 64); err == nil {
		return record.Int(oid), nil
	}
	parts := append([]string{""}, parseIdent(written)...)
	qualifier, name := parts[len(parts)-2], parts[len(parts)-1]
	switch kind {
	case pgselect.Namespace:
		for oid, known := range namespaces {
			if known == name {
				return record.Int(oid), nil
			}
		}
	case pgselect.Type:
		for _, t := range types {
			if name == t.name || name == t.shown || name == "int" && t.name == "int4" {
				return record.Int(t.oid), nil
			} else if name == "_"+t.name || name == t.name+"[]" || name == t.shown+"[]" {
				return record.Int(t.array), nil
			}
		}
	case pgselect.Class:
		if _, ok := find(qualifier, name); ok {
			return record.Int(1 + hash(name)%(firstUserOID-1)), nil
		}
		m, err := c.load()
		if err != nil {
			return record.Value{}, err
		}
		for _, r := range m.relations {
			if r.kind != "c" && schema.Lower(r.name) == schema.Lower(name) && (qualifier == "" || qualifier == "public") {
				return record.Int(r.oid), nil
			}
		}
	}
	return record.Value{}, nil
}
