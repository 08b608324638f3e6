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
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
)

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
		for _, t := range pgvalue.Known {
			name = cmp.Or(name, map[int64]string{t.OID: t.Shown, t.ArrayOID: t.Shown + "[]"}[oid])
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
		for _, t := range pgvalue.Known {
			if name == t.Name || name == t.Shown || name == "int" && t.Name == "int4" {
				return record.Int(t.OID), nil
			} else if name == "_"+t.Name || name == t.Name+"[]" || name == t.Shown+"[]" {
				return record.Int(t.ArrayOID), nil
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
