package sqlfile

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// ParseSQL parses one text like [Parse].
func ParseSQL(sql string) ([]schema.Table, error) { return Parse([]File{{SQL: sql}}) }

// Parse parses files as one schema: an index may be in another file than its
// table. The files may contain CREATE TABLE, CREATE INDEX, and DROP IF EXISTS
// for tables and indexes that no file creates. A comment sets the kind of a
// table. It is before or in the CREATE TABLE, or after it on the same line:
//
//	-- firebreak: owned by COLUMN
//	-- firebreak: ranked by COLUMN, COLUMN evicts
//	-- firebreak: local
//
// Without a comment the table is shared. The kind of a local table is zero. If
// something is refused, the error joins a [schema.Refusal] for each reason. Every
// call opens a database in memory, so one call with many files is faster than
// many calls.
func Parse(files []File) ([]schema.Table, error) {
	sources := make([]source, len(files))
	var all []statement
	for i, f := range files {
		sources[i].File = f
		all = append(all, sources[i].statements()...)
	}
	tables, err := read(all)
	if err != nil {
		return nil, fmt.Errorf("schema: %w", err)
	}
	errs := make([]error, len(files))
	for i := range sources {
		errs[i] = sources[i].err()
	}
	return tables, errors.Join(errs...)
}

// reader parses the statements of all files with SQLite's help.
type reader struct {
	c       *dbfile.Conn
	tables  []*table          // tables that SQLite accepts
	byName  map[string]*table // all tables, by name in lower case
	indexes map[string]bool   // names of indexes in lower case
}

func read(all []statement) (out []schema.Table, err error) {
	all = slices.DeleteFunc(all, statement.createsInternal)
	tables := slices.DeleteFunc(slices.Clone(all), func(s statement) bool { return !s.is("CREATE", "TABLE") })
	if len(tables) > maxTables {
		return nil, &schema.Refusal{Rule: schema.RuleLimit, Why: fmt.Sprintf("%d tables in the files are over the limit of %d", len(tables), maxTables)}
	}
	c, err := dbfile.OpenDSN("file::memory:?mode=memory&cache=private")
	if err != nil {
		return nil, err
	}
	defer c.Close()
	r := &reader{c: c, byName: map[string]*table{}, indexes: map[string]bool{}}
	c.Guard = dbfile.NewGuard(c, false)
	c.Guard.Local = func(string) bool { return true }
	err = c.Script("CREATE TEMP TABLE probe (b, t TEXT, n NUMERIC, r REAL); BEGIN")
	for _, s := range tables {
		r.create(s)
	}
	err = errors.Join(err, r.catalog())
	for _, t := range r.tables {
		err = errors.Join(err, r.defaults(t))
		t.complete()
	}
	for _, s := range all {
		if s.is("CREATE", "INDEX") || s.is("CREATE", "UNIQUE", "INDEX") {
			r.index(s)
		}
	}
	for _, s := range all {
		r.checkOther(s)
	}
	for _, t := range r.tables {
		for _, x := range t.Check() {
			t.refuseStatement(t.Name, x.Rule, x.Remedy, "%s", x.Why)
		}
		out = append(out, t.Table)
	}
	return out, err
}

// createsInternal reports whether a statement creates one of SQLite's internal
// tables. The output of .schema in SQLite's shell contains these statements.
func (s statement) createsInternal() bool {
	if !s.is("CREATE", "TABLE") {
		return false
	}
	name, _ := nameAt(s.tokens[2:])
	switch schema.Lower(name) {
	case "sqlite_sequence", "sqlite_stat1", "sqlite_stat2", "sqlite_stat3", "sqlite_stat4":
		return true
	}
	return false
}

// accepts reports whether SQLite accepts a statement. If run is true, it also
// executes the statement.
func (r *reader) accepts(s statement, run bool) bool {
	p, err := r.c.PrepareUser(s.sql, "CREATE", "DROP")
	if err == nil && run {
		_, err = p.Exec(nil)
	}
	if p != nil {
		err = errors.Join(err, p.Close())
	}
	if err != nil {
		s.refuseStatement("", schema.RuleSyntax, "", "%v", err)
	}
	return err == nil
}

// create executes a CREATE TABLE.
func (r *reader) create(s statement) {
	name, body := nameAt(s.tokens[2:])
	t := &table{statement: s, Table: schema.Table{Name: schema.Lower(name), Kind: record.Shared}, body: body}
	if other := r.byName[t.Name]; other != nil {
		s.refuseStatement(t.Name, schema.RuleName, "keep one definition", "it is defined twice%s", strings.TrimSuffix(", first in "+other.File.Name, ", first in "))
		return
	}
	r.byName[t.Name] = t
	if size := len(sqltext.Text(s.tokens)); size > schema.MaxDefinition {
		s.refuseStatement(t.Name, schema.RuleLimit, "", "a statement of %d bytes is over the limit of %d", size, schema.MaxDefinition)
	} else if dbfile.ReservedName(t.Name) {
		s.refuseStatement(t.Name, schema.RuleName, nameAdvice, "the name is reserved")
	} else if len(body) > 0 && body[0].Is("AS") {
		s.refuseStatement(t.Name, schema.RuleStatement, "list its columns", "CREATE TABLE AS is not allowed in a schema file")
	} else if r.accepts(s, true) {
		t.mark()
		r.tables = append(r.tables, t)
	}
}

// catalog reads the columns of all tables from SQLite's catalog.
func (r *reader) catalog() error {
	return r.c.Rows(context.Background(), `SELECT lower(t.name), nullif(t.name, lower(t.name)), t.wr, t.strict,
			lower(c.name), nullif(c.name, lower(c.name)), upper(c.type), c."notnull", c.dflt_value, c.pk, c.hidden
		FROM pragma_table_list t JOIN pragma_table_xinfo(t.name) c WHERE t.schema = 'main'`, nil, func(row []record.Value) error {
		t := r.byName[row[0].Data]
		if t == nil {
			return nil // one of SQLite's internal tables
		}
		t.Spelled, t.WithoutRowID, t.Strict = row[1].Data, row[2].Int != 0, row[3].Int != 0
		c := &column{written: sqltext.Text(sqltext.Lex(row[8].Data)), place: row[9].Int, generated: row[10].Int}
		c.Name, c.Spelled, c.Type, c.NotNull = row[4].Data, row[5].Data, row[6].Data, row[7].Int != 0
		if strings.Contains(c.Type, "--") || strings.Contains(c.Type, "/*") {
			c.Type = sqltext.Text(sqltext.Lex(c.Type))
		}
		t.columns = append(t.columns, c)
		return nil
	})
}

// defaults distinguishes constant defaults from expressions, and lets SQLite
// convert each constant to its column's type.
func (r *reader) defaults(t *table) error {
	for _, c := range t.columns {
		ts := sqltext.Lex(c.written)
		if t.Kind == 0 || c.generated != 0 || len(ts) == 0 {
			continue
		}
		last, value := ts[len(ts)-1], c.written
		signed := len(ts) == 2 && (ts[0].Is("-") || ts[0].Is("+")) && last.Kind == sqltext.Number
		if !signed && (len(ts) > 1 || sqltext.DependsOnTime(last.Text)) {
			c.Expr = c.written
			continue
		}
		if last.Kind == sqltext.Name || last.Kind == sqltext.Word && !last.Is("NULL") && !last.Is("TRUE") && !last.Is("FALSE") {
			value = schema.Literal(record.Of(last.Ident()))
		}
		in := map[schema.Affinity]string{schema.AffinityBlob: "b", schema.AffinityText: "t", schema.AffinityNumeric: "n", schema.AffinityReal: "r"}[t.Affinity(c.Type)]
		row, err := r.c.Row("INSERT INTO temp.probe (" + in + ") VALUES (" + value + ") RETURNING " + in)
		if err != nil {
			return err
		}
		c.Default = row[0]
	}
	return nil
}

// index parses a CREATE INDEX. It does not create the index, but checks that
// SQLite would accept it.
func (r *reader) index(s statement) {
	name, rest := nameAt(s.tokens[2:])
	if s.is("CREATE", "UNIQUE") {
		name, rest = nameAt(s.tokens[3:])
	}
	on, rest := nameAt(rest[min(1, len(rest)):])
	t := r.byName[schema.Lower(on)]
	terms, end := sqltext.Inside(rest, 0)
	x := schema.Index{Name: schema.Lower(name), Terms: sqltext.Text(terms), Where: sqltext.Text(rest[min(end+2, len(rest)):])}
	if x.Name != name {
		x.Spelled = name
	}
	no := func(rule schema.Rule, do, why string) {
		s.refuseStatement("", rule, do, "index %.130s %.200s", x.Name, why)
	}
	switch {
	case dbfile.ReservedName(x.Name) || len(x.Name) > schema.MaxName:
		no(schema.RuleName, nameAdvice, "has a name that is reserved or too long")
	case t == nil && len(terms) > 0:
		no(schema.RuleSyntax, "add the table's CREATE TABLE to a schema file", "is on table "+schema.Lower(on)+", which the schema files do not create")
	case t != nil && t.columns == nil || !r.accepts(s, false) || t == nil: // its table was refused, or the index is invalid
	case r.indexes[x.Name]:
		no(schema.RuleName, "keep one definition", "is defined twice")
	case t.Kind == 0:
		t.Local = append(t.Local, s.sql)
	case s.is("CREATE", "UNIQUE"):
		no(schema.RuleUnique, "two nodes could insert the same value at the same time; remove UNIQUE, or make these columns the primary key", "is UNIQUE")
	case sqltext.DependsOnTime(x.Terms) || sqltext.DependsOnTime(x.Where):
		no(schema.RuleTime, timeAdvice, "depends on the current time or time zone")
	default:
		t.Indexes = append(t.Indexes, x)
	}
	r.indexes[x.Name] = true
}

// checkOther refuses all other statements, except DROP IF EXISTS for tables and
// indexes that no file creates.
func (r *reader) checkOther(s statement) {
	name, _ := nameAt(s.tokens[min(4, len(s.tokens)):])
	switch name = schema.Lower(name); {
	case s.is("CREATE", "TABLE"):
		return // create has checked its marks
	case len(s.tokens) == 0 || s.is("CREATE", "INDEX") || s.is("CREATE", "UNIQUE", "INDEX"):
	case s.is("DROP", "TABLE", "IF", "EXISTS") && r.byName[name] != nil:
		s.refuseStatement(name, schema.RuleStatement, "remove its CREATE TABLE, or else the DROP TABLE or --drop", "the schema files both create and drop it")
	case s.is("DROP", "INDEX", "IF", "EXISTS") && r.indexes[name]:
		s.refuseStatement("", schema.RuleDropIndex, "remove the DROP INDEX; an index is rebuilt automatically when its definition changes", "the schema files both create and drop index %s", name)
	case s.is("DROP", "TABLE", "IF", "EXISTS"), s.is("DROP", "INDEX", "IF", "EXISTS"):
		r.accepts(s, false)
	case s.is("DROP", "INDEX"):
		s.refuseStatement("", schema.RuleDropIndex, "write DROP INDEX IF EXISTS, or remove the statement; an index that is in no schema file is dropped automatically", "DROP INDEX needs IF EXISTS")
	case s.is("CREATE", "VIEW"):
		s.refuseStatement("", schema.RuleView, "put its SELECT into your queries", "CREATE VIEW is not supported")
	case s.is("CREATE", "TRIGGER"):
		s.refuseStatement("", schema.RuleTrigger, "a trigger would run only on the writing node; add its statements to your own transactions instead", "CREATE TRIGGER is not supported")
	default:
		s.refuseStatement("", schema.RuleStatement, "use only CREATE TABLE, CREATE INDEX, DROP TABLE IF EXISTS and DROP INDEX IF EXISTS; to add a column, edit its CREATE TABLE; write rows through the API once the schema is loaded",
			"%.40s is not allowed in a schema file", schema.Upper(sqltext.Text(s.tokens[:min(2, len(s.tokens))])))
	}
	for _, m := range s.marks {
		s.refuse(m.Pos, "", schema.RuleMark, "put it before a CREATE TABLE", "comment %q does not belong to any table", strings.TrimSpace(m.Text))
	}
}
