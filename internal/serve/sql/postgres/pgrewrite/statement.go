package pgrewrite

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// Schema has the columns of each table, in their order. Names are in lower case.
type Schema map[string][]pgvalue.Column

// column returns a column of a table; false if there is none.
func (s Schema) column(table, name string) (pgvalue.Column, bool) {
	for _, c := range s[table] {
		if c.Name == name {
			return c, true
		}
	}
	return pgvalue.Column{}, false
}

// Statement is a translated statement. Not safe for concurrent use.
type Statement struct {
	SQL       string         // in SQLite's dialect, with ?1 for $1
	Params    []pgvalue.Type // by number, from $1
	Returning string         // of a write with RETURNING: a SELECT with the same columns

	types   *typer
	names   map[string]columnName
	bound   map[int]binding
	formats map[int]pgvalue.Type
}

// binding says how Bind converts a parameter.
type binding struct {
	cast      pgvalue.Cast
	isPattern bool // of a LIKE
	escape    string
}

// maxParameter is SQLite's highest parameter.
const maxParameter = 32766

// Translate translates one statement, given the types that the client has declared for its
// parameters. Errors of SQLite's own syntax are left to SQLite.
func Translate(ts []Token, schema Schema, declared ...pgvalue.Type) (*Statement, error) {
	return newStatement(ts, schema, declared, false)
}

// TranslateMerged is [Translate] for a read in the database merged. There times have PostgreSQL's
// types, and the result's columns have PostgreSQL's names, such as count.
func TranslateMerged(ts []Token, schema Schema, declared ...pgvalue.Type) (*Statement, error) {
	return newStatement(ts, schema, declared, true)
}

func newStatement(ts []Token, schema Schema, declared []pgvalue.Type, merged bool) (*Statement, error) {
	x, err := translated(withLike(ts), schema, declared, merged)
	if err != nil {
		return nil, err
	}
	if ts = x.withAliases(); len(ts) > len(x.ts) { // again, so that the aliases get their types
		x, err = translated(ts, schema, declared, merged)
	}
	if err != nil {
		return nil, err
	}
	s := &Statement{SQL: x.render(span{0, len(ts)}), Params: x.params, types: x.typer, names: x.columnNames(), bound: x.bound, formats: x.formats}
	if at, table := x.find(span{0, len(ts)}, "RETURNING"), x.written; at >= 0 && table >= 0 {
		s.Returning = "SELECT " + x.render(span{at + 1, len(ts)}) + " FROM " + x.render(span{table, table + 1})
	}
	if x.tooLarge {
		return nil, errTooManyCasts
	}
	x.dropAnalysis()
	return s, nil
}

func translated(ts []Token, schema Schema, declared []pgvalue.Type, merged bool) (*translation, error) {
	t, err := parse(ts)
	if err != nil {
		return nil, err
	}
	x := newTranslation(newTyper(t, schema, declared, merged))
	return x, x.translate()
}

// Bind returns the argument for the parameter $n, given its value and the type with which it came.
func (s *Statement) Bind(n int, v record.Value, t pgvalue.Type) (record.Value, error) {
	b := s.bound[n]
	if b.cast.Type == pgvalue.Unknown && t == pgvalue.Int8 {
		b.cast.Type = t // it refuses a fraction
	}
	v, err := b.cast.Apply(v, t)
	if err == nil && b.isPattern && v.Type == record.Text {
		v.Data, err = toGlob(v.Data, b.escape)
	}
	return v, cmp.Or(err, checkFormat(v, s.formats[n]))
}

// CountParams returns the highest number of a parameter in a statement that is not translated.
func CountParams(ts []Token) (n int) {
	t := tree{ts: ts}
	for i := range ts {
		n = max(n, t.parameterAt(span{i, i + 1}))
	}
	return n
}

// BeginsFrom reports whether the token at i begins a FROM clause.
func BeginsFrom(ts []Token, i int) bool {
	t := tree{ts: ts}
	return t.is(i, "FROM") && !t.is(i-1, "DISTINCT") && !(t.is(i-3, "extract") && t.is(i-2, "("))
}

// ReadsTables reports whether a statement has a FROM clause.
func ReadsTables(ts []Token) bool {
	for i, t := range ts {
		if BeginsFrom(ts, i) || t.Is("IN") && i+1 < len(ts) && isName(ts[i+1]) {
			return true
		}
	}
	return false
}

// translation edits the tokens of a statement. They keep their places, so the types are inferred
// from what the client wrote.
type translation struct {
	*typer
	edits   []edit // one for each token
	params  []pgvalue.Type
	bound   map[int]binding      // for each parameter, the conversion that all its uses have
	formats map[int]pgvalue.Type // the parameters that must be JSON, a UUID or a time
	united  map[int]bool         // the groups, by their start, in which a UNION or EXCEPT has been seen

	rewritten int // bytes that the wrappers have produced
	tooLarge  bool
}

func newTranslation(y *typer) *translation {
	return &translation{typer: y, edits: make([]edit, len(y.ts)), bound: map[int]binding{}, formats: map[int]pgvalue.Type{}, united: map[int]bool{}}
}

// translate makes all edits. Parameters come first, because all uses of one decide its type.
func (x *translation) translate() (err error) {
	for i := 0; i < len(x.ts) && err == nil; i++ {
		if x.ts[i].Kind == sqltext.Parameter {
			err = x.parameter(i)
		}
	}
	for i := 0; i < len(x.ts) && err == nil; i++ {
		err = cmp.Or(x.token(i), x.operand(i))
	}
	for i := 0; i < len(x.ts) && err == nil; i++ { // after the casts, because these wrap them
		switch {
		case x.computes(i):
			err = x.arithmeticOperands(i)
		case x.is(i, "LIKE"):
			err = x.like(i)
		}
	}
	for i := 0; i < len(x.compared) && err == nil; i++ {
		err = x.compare(x.compared[i])
	}
	for i := 0; i < len(x.ts) && err == nil; i++ { // last, because NULLS LAST must follow all of its term
		if x.is(i, "BY") && x.is(i-1, "ORDER", "GROUP", "PARTITION") {
			err = x.order(i)
		}
	}
	return cmp.Or(err, x.assignInserted(), x.checkSubqueries())
}

// operand translates the operand that ends with the token at i.
func (x *translation) operand(i int) error {
	s := span{x.starts[i], i + 1}
	switch {
	case s.from > i, x.is(s.to, "FILTER", "OVER"):
		return nil
	case x.ends[s.from] == s.to && x.isCondition(s) && x.ownType(s) == pgvalue.Text:
		return errMismatch(pgvalue.Text, pgvalue.Bool)
	case x.isSubqueryValue(s):
		x.wrap(s, oneRow)
	}
	return x.function(s)
}

// token translates the token at i, unless it was replaced with an earlier one.
func (x *translation) token(i int) error {
	switch t := x.ts[i]; {
	case x.edits[i].replaced:
	case x.computes(i):
		x.arithmeticResult(i)
	case t.Is("->>"):
		x.jsonAsText(i)
	case t.Is("ILIKE"):
		return sqlstate.NotSupported.Errorf("ILIKE is not supported").WithHint("Write lower(a) LIKE lower(b).")
	case t.Is("UNION"), t.Is("EXCEPT"):
		x.united[x.parent[i]] = true
	case t.Is("INTERSECT") && x.united[x.parent[i]]: // in PostgreSQL it binds more tightly
		return sqlstate.NotSupported.Errorf("INTERSECT cannot follow UNION or EXCEPT").WithHint("Put one of them in a subquery.")
	case t.Is("||"):
		return x.checkConcatenation(i)
	case t.Is("extract") && x.is(i+1, "(") && x.is(i+3, "FROM"):
		return x.extract(i)
	case t.Is("[") && !isName(x.at(i+1)): // SQLite would take it for an alias
		return sqlstate.NotSupported.Errorf("subscripts are not supported").WithHint("Use ->>, which counts from 0.")
	case isText(t):
		return x.literal(i)
	case t.Is("ALL") && x.is(i-1, "LIMIT"):
		x.replace(i, "-1")
	case x.casts(i):
		return x.cast(i)
	case x.quantifies(i):
		x.quantifier(i)
	case t.Is("ARRAY") && x.at(i+1).Is("["):
		x.replace(i, "json_array")
		x.replace(i+1, "(")
		x.replace(x.match[i+1], ")")
	case x.name(i) == "public" && x.at(i+1).Is(".") && !x.at(i-1).Is("."):
		x.remove(span{i, i + 2})
	case x.is(i-1, "COLLATE") && (x.name(i) == "c" || x.name(i) == "posix"):
		x.replace(i, "BINARY")
	case t.Kind == sqltext.Name && t.Text[0] == '"':
		x.replace(i, Backquote(t.Ident()))
	}
	return nil
}

// Backquote quotes a name so that it stays a name. SQLite takes an unknown name in double quotes for a string.
func Backquote(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

func isText(t Token) bool { return t.Kind == sqltext.String && t.Text[0] == '\'' }

func (x *translation) parameter(i int) error {
	text := x.ts[i].Text
	n := x.parameterAt(span{i, i + 1})
	if n == 0 {
		return sqlstate.SyntaxError.Errorf("%.40s is not a valid parameter", text).WithHint("Write $1, $2 and so on, up to $%d.", maxParameter)
	}
	if n > len(x.params) {
		x.params = append(x.params, make([]pgvalue.Type, n-len(x.params))...)
	}
	if t := x.expected(span{i, i + 1}, 0); t == pgvalue.Text || x.params[n-1] == pgvalue.Unknown {
		x.params[n-1] = t // of several uses text wins, because it loses nothing
	}
	b := binding{cast: x.castOf(span{i, i + 1})}
	if x.is(i-1, "LIKE") {
		p := x.patternAfter(i - 1)
		b.isPattern = p.value
		b.escape = p.escape
	}
	if earlier, ok := x.bound[n]; ok && earlier != b {
		b = binding{}
	}
	x.bound[n] = b
	x.replace(i, "?"+text[1:])
	return nil
}

// literal gives a string the type that its place expects, as PostgreSQL does. Drivers that put
// values into the statement write numbers, booleans, bytes and arrays as strings.
func (x *translation) literal(i int) error {
	if x.ts[i].End-x.ts[i].Pos < 2 || !strings.HasSuffix(x.ts[i].Text, "'") {
		return errOpenString
	}
	if cast := x.castOf(span{i, i + 1}); cast.Type == pgvalue.Timestamp && hasZone.MatchString(x.ts[i].Text) {
		return sqlstate.NotSupported.Errorf("a timestamp has no zone").WithHint("Cast it to timestamptz.")
	} else if cast.Type != pgvalue.Unknown {
		return x.castString(i, cast)
	}
	t := x.expected(span{i, i + 1}, 0)
	text := x.ts[i].Ident()
	if t == pgvalue.Unknown || t == pgvalue.Text {
		return nil
	}
	switch err := x.castString(i, pgvalue.Cast{Type: t}); {
	case err == nil, t.IsTime(): // see compareTimes
		return nil
	case t.IsNumber() && x.checkString(span{i, i + 1}, pgvalue.Timestamp) == nil:
		return pgvalue.ErrTimeForInteger
	default:
		return sqlstate.BadText.Errorf("%.40q is not a valid %v", text, t).WithHint("To compare a column as text, cast it, as in n::text = 'two'.")
	}
}

// hasZone matches a time with a zone other than UTC.
var hasZone = regexp.MustCompile(`:.*[+-][0:]*[1-9]`)

// castString replaces the string at i by the result of a cast.
func (x *translation) castString(i int, c pgvalue.Cast) error {
	v, err := c.Apply(record.Of(x.ts[i].Ident()), pgvalue.Text)
	if err == nil {
		x.setValue(i, v)
	}
	return err
}

func (x *translation) setValue(i int, v record.Value) {
	if literal := schema.Literal(v); literal[0] == '-' {
		x.replace(i, "("+literal+")") // two minus signs would begin a comment
	} else {
		x.replace(i, literal)
	}
}

// quantifier translates = ANY (…) and <> ALL (…), whose keyword is at i.
func (x *translation) quantifier(i int) {
	x.replace(i-1, "")
	if x.ts[i].Is("ALL") {
		x.replace(i, " NOT IN ")
	} else {
		x.replace(i, " IN ")
	}
	switch first := i + 2; {
	case x.beginsSelect(first):
	case x.at(first).Is("ARRAY") && x.at(first+1).Is("["):
		x.remove(span{first, first + 2})
		x.replace(x.match[first+1], "")
	default:
		x.replace(i+1, "("+sqltext.ElementsBefore)
		x.replace(x.match[i+1], sqltext.ElementsAfter+")")
		// An array that is NULL gives NULL. Without elements, <> ALL would hold for every row.
		if x.is(i, "ALL") || !x.filters(span{x.sideBefore(i - 1).from, x.match[i+1] + 1}) {
			x.wrap(x.inside(i+1), "coalesce(@, '[null]')")
		}
	}
}
