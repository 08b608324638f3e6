package pgcatalog

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgcatalog/pgselect"
)

// definitions has PostgreSQL's functions in SQLite's dialect: see [pgselect.Function]. Each line is
// NAMES(KINDS) RESULT = SQL, where % stands for the name.
const definitions = `
coalesce nullif min max sum abs() = %($*)
count row_number rank dense_rank() int = %($*)
length(text) int = %($*)
lower upper replace trim ltrim rtrim concat concat_ws string_agg(text) text = %($*)
btrim(text) text = trim($*)
substr substring(text, int) text = substring_of($*)
strpos(text) int = instr($*)
bool_and(bool) bool = min($*)
bool_or(bool) bool = max($*)
array_agg() [] = nullif(json_group_array($*), '[]')
array_length() int = nullif(json_array_length($1), 0)
cardinality() int = json_array_length($1)
array_fill(int, int[]) int[] = (SELECT json_group_array($1) FROM json_each(generate_series(1, $2 ->> 0)))
array_cat() = (SELECT json_group_array(value) FROM (SELECT value FROM json_each($1) UNION ALL SELECT value FROM json_each($2)))
array_to_string(text[], text) text = iif($1 IS NULL, NULL, (SELECT coalesce(group_concat(value, $2), '') FROM json_each($1)))
string_to_array parse_ident(text) text[] = %($*)
regexp_match regexp_imatch like_match like_imatch(text) bool = %($*)
quote_ident current_setting set_config(text) text = %($*)
format(text) text = format_text($*)
quote_literal(text) text = iif($1 IS NULL, NULL, quote($1))
current_schema() text = 'public'
current_schemas(bool) text[] = iif($1, '["pg_catalog","public"]', '["public"]')
format_type(regtype, int) text = convert($1, 'regtype', 'text')
to_regclass(text) regclass = oid_of('regclass', $1)
to_regtype(text) regtype = oid_of('regtype', $1)
to_regnamespace(text) regnamespace = oid_of('regnamespace', $1)
pg_get_indexdef(regclass, int, bool) text = %($*)
pg_get_constraintdef(int, bool) text = %($1)
pg_get_viewdef(regclass, text) text = %($1)
pg_get_expr() text = $1
pg_encoding_to_char() text = 'UTF8'
pg_table_is_visible pg_type_is_visible pg_has_role() bool = 1
has_database_privilege has_schema_privilege has_table_privilege has_column_privilege has_any_column_privilege() bool = has_privilege($*)
pg_is_in_recovery pg_is_other_temp_schema pg_relation_is_publishable() bool = 0
pg_my_temp_schema() int = 0
pg_table_size pg_relation_size pg_total_relation_size pg_indexes_size pg_database_size pg_stat_get_numscans pg_partition_ancestors() int = NULL
pg_size_pretty(int) text = ($1 || ' bytes')
obj_description col_description shobj_description pg_get_partkeydef pg_get_serial_sequence pg_tablespace_location() text = NULL`

var functions = sync.OnceValue(func() map[string]pgselect.Function {
	functions := map[string]pgselect.Function{}
	for _, m := range regexp.MustCompile(`(?m)^(.*?)\((.*?)\) ?(\S*) = (.*)$`).FindAllStringSubmatch(definitions, -1) {
		for name := range strings.FieldsSeq(m[1]) {
			f := pgselect.Function{Result: pgselect.Kind(m[3]), SQL: strings.ReplaceAll(m[4], "%", name)}
			for kind := range strings.FieldsSeq(strings.ReplaceAll(m[2], ",", "")) {
				f.Takes = append(f.Takes, pgselect.Kind(kind))
			}
			functions[name] = f
		}
	}
	return functions
})

// Function implements [pgselect.Catalog].
func (c *catalog) Function(name string) (pgselect.Function, bool) {
	var value string
	switch name {
	case "version":
		value = fmt.Sprintf("PostgreSQL %s (Firebreak %s, with the dialect of SQLite)", c.session.Settings["server_version"], c.session.Release)
	case "current_user", "session_user", "current_role", "user", "pg_get_userbyid":
		value = c.session.User
	case "current_database", "current_catalog":
		value = c.session.Database
	case "pg_backend_pid":
		return pgselect.Function{Result: pgselect.Int, SQL: "(" + strconv.Itoa(int(c.session.Process)) + ")"}, true
	default:
		f, ok := functions()[name]
		return f, ok
	}
	return pgselect.Function{Result: pgselect.Text, SQL: fmt.Sprintf("CAST(x'%x' AS TEXT)", value)}, true // a name may contain $1
}
