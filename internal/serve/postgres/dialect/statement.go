package dialect

import (
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/postgres/sqlstate"
)

// Schema has the columns of each table, in their order. Names are in lower case.
type Schema map[string][]pgvalue.Column

// typeOf returns the type of a column; false if there is no such column.
func (s Schema) typeOf(table, column string) (pgvalue.Type, bool) {
	for _, c := range s[table] {
		if c.Name == column {
			return c.Type, true
		}
	}
	return pgvalue.Unknown, false
}

// Statement is a translated statement. Not safe for concurrent use.
type Statement struct {
	SQL       string         // in SQLite's dialect, with ?1 for $1
	Params    []pgvalue.Type // by number, from $1
	Returning string         // of a write with RETURNING: a SELECT with the same columns

	types *typer
}

// maxParameter is SQLite's highest parameter.
const maxParameter = 32766

// Translate translates one statement. Errors of SQLite's own syntax are left to SQLite.
func Translate(ts []Token, schema Schema) (*Statement, error) {
	t, err := parse(ts)
	if err != nil {
		return nil, err
	}
	x := &translation{typer: newTyper(t, schema), edits: make([]edit, len(ts))}
	for i := 0; i < len(ts) && err == nil; i++ {
		err = x.token(i)
	}
	if err != nil {
		return nil, err
	}
	s := &Statement{SQL: x.render(span{0, len(ts)}), Params: x.params, types: x.typer}
	if at, table := t.find(span{0, len(ts)}, "RETURNING"), t.target(); at >= 0 && table >= 0 {
		s.Returning = "SELECT " + x.render(span{at + 1, len(ts)}) + " FROM " + x.render(span{table, table + 1})
	}
	return s, nil
}

// Params returns the types of the parameters of a statement that is not translated. Only casts tell them.
func Params(ts []Token) []pgvalue.Type {
	t, err := parse(ts)
	if err != nil {
		return nil
	}
	x := &translation{typer: newTyper(t, nil), edits: make([]edit, len(ts))}
	for i := range ts {
		if ts[i].Kind == sqltext.Parameter {
			_ = x.parameter(i) // who runs the statement reports the error
		}
	}
	return x.params
}

// Columns returns the expected type of each column of the result, given their names.
func (s *Statement) Columns(names []string) []pgvalue.Type { return s.types.ofResult(names) }

// ReadsTables reports whether a statement has a FROM clause.
func ReadsTables(ts []Token) bool {
	for i, t := range ts {
		if t.Is("FROM") && (i == 0 || !ts[i-1].Is("DISTINCT")) || t.Is("IN") && i+1 < len(ts) && isName(ts[i+1]) {
			return true
		}
	}
	return false
}

// translation edits the tokens of a statement. They keep their places, so the types are inferred
// from what the client wrote.
type translation struct {
	*typer
	edits    []edit // one for each token
	params   []pgvalue.Type
	lastCast span // with its operand
}

// edit changes a token.
type edit struct {
	before   string
	text     string
	replaced bool // by text
}

var removed = edit{replaced: true}

func (x *translation) replace(i int, text string) { x.edits[i].text, x.edits[i].replaced = text, true }

func (x *translation) remove(s span) {
	for i := s.from; i < s.to; i++ {
		x.replace(i, "")
	}
}

func (x *translation) render(s span) string {
	var b strings.Builder
	for i := s.from; i < s.to; i++ {
		if i > s.from && x.ts[i].Pos > x.ts[i-1].End && (x.edits[i] != removed || x.edits[i-1] != removed) {
			b.WriteByte(' ')
		}
		b.WriteString(x.edits[i].before)
		if x.edits[i].replaced {
			b.WriteString(x.edits[i].text)
		} else {
			b.WriteString(x.ts[i].Text)
		}
	}
	return b.String()
}

// token translates the token at i, unless it was replaced with an earlier one.
func (x *translation) token(i int) error {
	switch t := x.ts[i]; {
	case x.edits[i].replaced:
	case t.Kind == sqltext.Parameter:
		return x.parameter(i)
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
	case t.Kind == sqltext.Name && t.Text[0] == '"':
		// SQLite would take an unknown name in double quotes for a string.
		x.replace(i, "`"+strings.ReplaceAll(t.Ident(), "`", "``")+"`")
	}
	return nil
}

func isText(t Token) bool { return t.Kind == sqltext.String && t.Text[0] == '\'' }

func (x *translation) parameter(i int) error {
	text := x.ts[i].Text
	n, err := strconv.Atoi(text[1:])
	if text[0] != '$' || err != nil || n < 1 || n > maxParameter {
		return sqlstate.SyntaxError.Errorf("%.40s is not a valid parameter", text).WithHint("Write $1, $2 and so on, up to $%d.", maxParameter)
	}
	if n > len(x.params) {
		x.params = append(x.params, make([]pgvalue.Type, n-len(x.params))...)
	}
	if t := x.expected(span{i, i + 1}, 0); t == pgvalue.Text || x.params[n-1] == pgvalue.Unknown {
		x.params[n-1] = t // of several uses text wins, because it loses nothing
	}
	x.setValue(i, "?"+text[1:])
	return nil
}

// setValue replaces the parameter or string at i. A value that is tested for equality with a part
// of a JSON text matches both 80 and "80", as in PostgreSQL, where ->> gives text.
func (x *translation) setValue(i int, sql string) {
	if x.is(i-1, "=", "==", "<>", "!=") && !x.is(i+1, "::") && !x.is(i+1, binders...) {
		if side := x.sideBefore(i - 1); x.find(side, "->>") >= 0 || x.is(side.from, "json_extract") {
			sql = "CAST(" + sql + " AS TEXT)"
		}
	}
	x.replace(i, sql)
}

// literal gives a string the type that its place expects, as PostgreSQL does. Drivers that put
// values into the statement write numbers, booleans, bytes and arrays as strings.
func (x *translation) literal(i int) error {
	if x.ts[i].End-x.ts[i].Pos < 2 || !strings.HasSuffix(x.ts[i].Text, "'") {
		return errOpenString
	}
	t, text, cast := x.expected(span{i, i + 1}, 0), x.ts[i].Ident(), x.casts(i+1)
	if t == pgvalue.Unknown || t == pgvalue.Text || t == pgvalue.Bytea && !cast && !strings.HasPrefix(text, `\x`) {
		x.setValue(i, x.ts[i].Text)
		return nil
	}
	v, err := pgvalue.FromText(t, text)
	if err != nil && (cast || v.Type != record.Text) { // without a cast it stays text, as a column of SQLite allows
		return err
	}
	if literal := pgvalue.Literal(v); literal[0] == '-' {
		x.replace(i, "("+literal+")") // two minus signs would begin a comment
	} else {
		x.replace(i, literal)
	}
	return nil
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
		x.replace(i+1, "("+pgvalue.ElementsBefore)
		x.replace(x.match[i+1], pgvalue.ElementsAfter+")")
	}
}
