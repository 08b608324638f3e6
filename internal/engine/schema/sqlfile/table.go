package sqlfile

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

// table is a CREATE TABLE statement and the table that it creates.
type table struct {
	statement
	schema.Table
	body    []sqltext.Token // tokens from the opening parenthesis
	owner   string          // owner column in its mark
	columns []*column       // empty if SQLite refused the table
}

// column is a column as SQLite's catalog describes it.
type column struct {
	schema.Column
	written   string // default as written
	place     int64  // position in the key, from 1; zero if it is not in the key
	generated int64  // 3: STORED, 2: VIRTUAL, 0: not generated
}

// kinds matches the text of a mark.
var kinds = regexp.MustCompile(`(?is)^(?:(local)|shared|owned\s+by\s+(.+)|ranked\s+by\s+(.+?)(\s+evicts)?)$`)

// mark sets the kind of the table from its mark.
func (t *table) mark() {
	if len(t.marks) == 0 {
		return
	}
	said := mark.FindStringSubmatch(t.marks[0].Text)[1]
	switch m := kinds.FindStringSubmatch(said); {
	case len(t.marks) > 1:
		t.refuse(t.marks[1].Pos, t.Name, schema.RuleMark, "keep one", "has %d `-- firebreak:` comments", len(t.marks))
	case m == nil:
		t.refuse(t.marks[0].Pos, t.Name, schema.RuleMark, "write `owned by COLUMN` or `local`; for a shared table, remove the comment", "comment %q is not understood", "firebreak: "+said)
	case m[1] != "":
		t.Kind, t.Local = 0, []string{t.sql}
	case m[2] != "":
		t.Kind, t.owner = record.Owned, schema.Lower(strings.Trim(m[2], "\"`'[]"))
	case m[3] != "":
		t.Kind, t.Evicts = record.Ranked, m[4] != ""
		t.RankBy = strings.FieldsFunc(schema.Lower(m[3]), func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
	}
}

// complete parses what SQLite's catalog lacks, and refuses what replication
// does not support.
func (t *table) complete() {
	list, _ := sqltext.Inside(t.body, 0)
	items := sqltext.Split(list, ",")
	written := func(c *column, item []sqltext.Token) bool {
		return len(item) > 0 && schema.Lower(item[0].Ident()) == c.Name
	}
	if n := len(t.columns); n == 0 || n > len(items) || !slices.EqualFunc(t.columns, items[:n], written) {
		t.refuseStatement(t.Name, schema.RuleSyntax, "", "cannot parse its column list")
		return
	}
	var order []string
	for i, c := range t.columns {
		if t.Kind != 0 {
			t.constraints(items[i], c)
			t.checkColumn(items[i], c)
		}
		switch order = append(order, c.Name); {
		case c.generated != 0:
			t.Generated = append(t.Generated, schema.Generated{
				Name: c.Name, Spelled: c.Spelled, Type: c.Type, Expr: c.Expr, Stored: c.generated == 3, NotNull: c.NotNull, Collate: c.Collate,
			})
		case c.place > 0:
			t.Key = append(t.Key, make([]schema.Column, max(0, int(c.place)-len(t.Key)))...)
			t.Key[c.place-1] = c.Column
		default:
			t.Columns = append(t.Columns, c.Column)
		}
	}
	if !slices.Equal(t.ColumnOrder(), order) {
		t.Order = order
	}
	if t.Kind == 0 {
		return
	}
	for _, item := range items[len(t.columns):] {
		t.constraints(item, nil)
	}
	if t.Kind == record.Owned && (len(t.Key) == 0 || t.Key[0].Name != t.owner) {
		t.refuse(t.marks[0].Pos, t.Name, schema.RuleOwner, "write PRIMARY KEY ("+t.owner+", …)", "owner column %s is not the first column of the primary key", t.owner)
	}
	t.Table = t.WithIDs()
}

// unsupported lists constraints that replication does not support.
var unsupported = map[string]schema.Refusal{
	"REFERENCES":    {Rule: schema.RuleForeignKey, Remedy: "a child row may arrive before its parent; remove the constraint and use a join"},
	"AUTOINCREMENT": {Rule: schema.RuleChosenKey, Remedy: "two nodes would choose the same key; declare the key NOT NULL and give it in every INSERT (for example a UUID, or the node name plus a counter)"},
	"ON CONFLICT":   {Rule: schema.RuleConflict, Remedy: "handle conflicts in each statement instead, with INSERT OR REPLACE or INSERT OR IGNORE"},
}

// constraints parses the constraints of column c, or of the table if c is nil.
func (t *table) constraints(ts []sqltext.Token, c *column) {
	name := ""                                    // name of the next constraint
	ts = append(slices.Clip(ts), sqltext.Token{}) // so that every token has a next one
	for i := 0; i+1 < len(ts); i++ {
		word, next := "", ts[i+1].Ident()
		if ts[i].Kind == sqltext.Word {
			word = schema.Upper(ts[i].Text)
		}
		in, end := sqltext.Inside(ts, i+1)
		switch word {
		case "CONSTRAINT":
			name = next
			i++
			continue
		case "CHECK":
			t.Checks = append(t.Checks, schema.Check{Name: name, Expr: sqltext.Text(in)})
		case "AS":
			c.Expr = sqltext.Text(in)
		case "COLLATE":
			if by := strings.TrimPrefix(schema.Upper(next), "BINARY"); by != "" && (c == nil || c.place > 0) {
				t.refuse(ts[i].Pos, t.Name, schema.RuleKeyCollation, "nodes would disagree on whether two spellings are the same key; store the key in one spelling, or use the collation in an index", "COLLATE %s is not supported in a key", by)
			} else if c != nil {
				c.Collate = by
			}
		case "KEY":
			end = i // the tokens in the parentheses are checked like the others
		case "UNIQUE":
			if c != nil {
				in = ts[:1]
			}
			lacks := func(name string) bool {
				return !slices.ContainsFunc(in, func(x sqltext.Token) bool { return schema.Lower(x.Ident()) == name })
			}
			if !lacks("collate") || slices.ContainsFunc(t.columns, func(c *column) bool { return c.place > 0 && lacks(c.Name) }) {
				t.refuse(ts[i].Pos, t.Name, schema.RuleUnique, "two nodes could insert the same value at the same time; remove UNIQUE, include the whole primary key in it, or make these columns the primary key", "UNIQUE is supported only if it includes the whole primary key")
			}
		case "ON":
			word += " " + schema.Upper(next)
		}
		if x, is := unsupported[word]; is {
			t.refuse(ts[i].Pos, t.Name, x.Rule, x.Remedy, "%s is not supported", word)
		}
		if (word == "CHECK" || word == "AS") && sqltext.DependsOnTime(sqltext.Text(in)) {
			t.refuse(ts[i].Pos, t.Name, schema.RuleTime, timeAdvice, "%s (%s) depends on the current time or time zone", word, sqltext.Text(in))
		}
		if i = end; word != "NOT" && word != "NULL" {
			name = ""
		}
	}
}

// strictTypes lists the types of STRICT tables, except ANY.
var strictTypes = map[string]record.Type{"INT": record.Integer, "INTEGER": record.Integer, "REAL": record.Real, "TEXT": record.Text, "BLOB": record.Blob}

// checkColumn refuses unsupported types, defaults and keys of a replicated
// table's column.
func (t *table) checkColumn(item []sqltext.Token, c *column) {
	typ := sqltext.Lex(c.Type)
	written := schema.Upper(sqltext.Text(item[1:min(len(item), 1+len(typ))]))
	if written != sqltext.Text(typ) || strings.ContainsAny(written, "\"'`[") || len(c.Type) > schema.MaxName {
		t.refuse(item[0].Pos, t.Name, schema.RuleColumnType, "use a type name of at most 128 bytes, without quotes", "column %s: type %.40q is not supported", c.Name, c.Type)
	}
	if is := strictTypes[c.Type]; t.Strict && is != record.Null && c.Default.Type != record.Null && c.Default.Type != is {
		t.refuse(item[0].Pos, t.Name, schema.RuleDefault, "use a default of the column's type", "column %s: default %s is not a valid %s in a STRICT table", c.Name, c.written, c.Type)
	}
	if c.place > 0 && !c.NotNull && c.Type == "INTEGER" {
		t.refuse(item[0].Pos, t.Name, schema.RuleChosenKey, "write "+c.Name+" INTEGER NOT NULL and give the key in every INSERT", "key column %s may be NULL, and SQLite would choose the key", c.Name)
	} else if c.place > 0 && !c.NotNull {
		t.refuse(item[0].Pos, t.Name, schema.RuleNullableKey, "write "+strings.TrimSpace(c.Name+" "+c.Type)+" NOT NULL", "key column %s may be NULL", c.Name)
	}
	c.NotNull = c.NotNull || c.place > 0
}
