package pgcatalog

import "strings"

// Before asyncpg sends an array of anything but text, it asks about the array's type. Its statement
// is recursive, to follow domains and composite types. We have neither, and pgselect has no
// recursion, so the catalog answers this statement in its place.
const (
	asyncpgPrefix = "WITH RECURSIVE typeinfo_tree("
	asyncpgTypes  = `SELECT oid, 'pg_catalog' ns, typname "name", typtype kind, NULL::int basetype, typelem elemtype,
	typdelim elemdelim, NULL::int range_subtype, NULL attrtypoids, NULL attrnames, 0 depth, NULL basetype_name,
	typelem::regtype::text elemtype_name, NULL range_subtype_name
FROM pg_type WHERE oid = ANY($1::oid[])`
)

func isAsyncpgTypes(sql string) bool { return strings.HasPrefix(sql, asyncpgPrefix) }
