package dbfile

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/mattn/go-sqlite3"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

const maxArgs = 32766 // values bound to one statement: SQLite's own limit, which clients write their batches for

// Guard decides what a statement of a user may do. SQLite calls it as its authorizer while it
// prepares the statement.
type Guard struct {
	reader bool
	active bool
	denied string                    // why the last statement was refused
	Wrote  []string                  // tables that the statement writes
	read   []string                  // tables and views that it reads
	DDL    bool                      // it is CREATE or DROP
	stores bool                      // it is CREATE without a SELECT, so its expressions become a part of the schema
	plans  bool                      // it is EXPLAIN, which runs nothing
	made   string                    // the table that it creates or drops
	Note   func(op int, a, b string) // called with each operation of a statement and its two arguments, in lower case; may be nil

	// Both are nil for readers.
	Writable func(table string) bool // whether users may write it
	Local    func(table string) bool // whether it is a local table, which is not replicated
}

// The codes of the authorizer that the driver does not name. Source:
// https://www.sqlite.org/c3ref/c_alter_table.html
const (
	opCreateIndex = 1
	opCreateTable = 2
	opCreateView  = 8
	opDelete      = 9
	opDropIndex   = 10
	opDropTable   = 11
	opInsert      = 18
	OpPragma      = 19
	OpRead        = 20
	OpSelect      = 21
	OpTransaction = 22
	opUpdate      = 23
	OpAttach      = 24
	OpDetach      = 25
	opReindex     = 27
	opCreateVirt  = 29
	OpFunction    = 31
	OpSavepoint   = 32
	opRecursive   = 33
)

// readPragmas are the pragmas that only read.
var readPragmas = [...]string{
	"table_info", "table_xinfo", "table_list", "index_list", "index_info", "index_xinfo", "foreign_key_list",
	"collation_list", "function_list", "compile_options",
}

// deniedFunctions are SQL functions with access to things outside of the database.
var deniedFunctions = [...]string{"load_extension", "fts3_tokenizer", "readfile", "writefile", "edit"}

func NewGuard(c *Conn, reader bool) *Guard {
	g := &Guard{reader: reader, active: reader}
	c.Driver.RegisterAuthorizer(g.authorize)
	return g
}

func (g *Guard) authorize(op int, a, b, _ string) int {
	if !g.active {
		return sqlite3.SQLITE_OK
	}
	a, b = schema.Lower(a), schema.Lower(b)
	if g.Note != nil {
		g.Note(op, a, b)
	}
	if what := g.judge(op, a, b); what != "" {
		if g.denied == "" {
			g.denied = what
		}
		return sqlite3.SQLITE_DENY
	}
	return sqlite3.SQLITE_OK
}

// judge returns why an operation is not allowed; empty if it is.
func (g *Guard) judge(op int, a, b string) string {
	switch op {
	case OpSelect, opRecursive:
		return ""
	case OpRead:
		if strings.HasPrefix(a, "_fb_local_") {
			return "reading " + a
		}
		if !slices.Contains(g.read, a) {
			g.read = append(g.read, a)
		}
		return ""
	case OpFunction:
		if slices.Contains(deniedFunctions[:], b) {
			return "function " + b
		}
		if g.stores && addedFunctions[b] != nil {
			return "function " + b + " in a CHECK, index or generated column (other SQLite programs lack this function: call it in your queries instead)"
		}
		return ""
	case OpPragma:
		if g.reader && slices.Contains(readPragmas[:], a) {
			return ""
		}
		return "PRAGMA " + a
	case opInsert, opUpdate, opDelete:
		return g.judgeWrite(a)
	case opCreateTable, opDropTable, opCreateIndex, opDropIndex, opReindex:
		return g.judgeSchema(op, a, b)
	case OpTransaction, OpSavepoint:
		return "transaction control"
	case OpAttach:
		return "ATTACH"
	case OpDetach:
		return "DETACH"
	case opCreateView:
		return "CREATE VIEW (put its SELECT into the query)"
	case opCreateVirt:
		return "CREATE VIRTUAL TABLE"
	}
	return "changing the schema"
}

func (g *Guard) judgeWrite(table string) string {
	switch {
	case g.reader && g.plans:
		return ""
	case g.reader:
		return "writing in a read-only query"
	case g.DDL && (table == "sqlite_master" || table == "sqlite_sequence"):
		return "" // as a part of CREATE and DROP
	case g.DDL && table == "sqlite_temp_master":
		return "a temporary table (use CREATE TABLE for a table local to this node)"
	case g.Writable == nil || !g.Writable(table) && !(g.DDL && g.made == table):
		if strings.HasPrefix(table, apiPrefix) {
			return "writing table " + table + " (only the API can write it)"
		}
		return "writing table " + table
	}
	g.Wrote = append(g.Wrote, table)
	return ""
}

// judgeSchema allows users to create and drop local tables and their indexes.
func (g *Guard) judgeSchema(op int, name, table string) string {
	const no = "changing the schema"
	if g.reader || !g.DDL || g.Local == nil {
		return no
	}
	switch op {
	case opCreateTable:
		if name == "sqlite_sequence" {
			return "" // of AUTOINCREMENT
		}
		if g.made = name; ReservedName(name) {
			return "creating table " + name + " (the name is reserved)"
		}
		return ""
	case opDropTable:
		if !g.Local(name) {
			return "dropping table " + name + " (it is not a local table)"
		}
		g.made = name
		return ""
	case opCreateIndex:
		if ReservedName(name) && !strings.HasPrefix(name, "sqlite_autoindex_") {
			return "creating index " + name + " (the name is reserved)"
		}
		fallthrough
	case opDropIndex:
		if !g.Local(table) && table != g.made {
			return "an index on " + table + " (the table is replicated: define its indexes in the schema files)"
		}
	}
	return ""
}

// PrepareUser prepares a statement of a user. Its first keyword must be one of allowed.
func (c *Conn) PrepareUser(sql string, allowed ...string) (*sqlite3.SQLiteStmt, error) {
	s, err := c.prepareUser(sql, allowed)
	if err != nil {
		for t := range sqltext.Tokens(sql) {
			if odd, ok := t.Lookalike(); ok {
				return nil, fmt.Errorf("%w: %+q contains the character %U, which SQLite treats as a letter: retype it in plain ASCII", err, t.Text, odd)
			}
		}
		if noRowID.MatchString(err.Error()) {
			return nil, fmt.Errorf("%w: a replicated table has no rowid, because nodes would number its rows differently: use its primary key", err)
		}
		if m := unknownName.FindStringSubmatch(err.Error()); m != nil {
			return nil, c.adviseName(sql, m[1])
		}
	}
	return s, err
}

// noRowID matches SQLite's errors for a rowid that a table does not have.
var noRowID = regexp.MustCompile(`(?i)(no such column: (.*\.|")?|has no column named )(rowid|_rowid_|oid)($|")`)

func (c *Conn) prepareUser(sql string, allowed []string) (*sqlite3.SQLiteStmt, error) {
	stmt, keyword, err := sqltext.Single(sql)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(allowed, keyword) {
		return nil, fmt.Errorf("%s is not allowed here%s", keyword, instead(keyword, slices.Contains(allowed, "SELECT")))
	}
	if name := ownFunction(stmt); name != "" {
		return nil, fmt.Errorf("function %s is not allowed here", name)
	}
	g := c.Guard
	was := g.active
	g.active, g.denied, g.Wrote, g.made, g.DDL = true, "", nil, "", keyword == "CREATE" || keyword == "DROP"
	g.read = nil
	g.plans = keyword == "EXPLAIN"
	g.stores = keyword == "CREATE" && !slices.ContainsFunc(sqltext.Lex(stmt), func(t sqltext.Token) bool { return t.Is("SELECT") })
	s, err := c.Driver.Prepare(stmt)
	g.active = was
	if err != nil {
		if g.denied != "" {
			return nil, fmt.Errorf("%s is not allowed here", g.denied)
		}
		// A build without extensions lacks this function, so the authorizer is not asked.
		if strings.EqualFold(err.Error(), "no such function: load_extension") {
			return nil, errors.New("function load_extension is not allowed here")
		}
		return nil, err
	}
	return s.(*sqlite3.SQLiteStmt), nil
}

// instead suggests what to use in place of a statement that is not allowed. Reading says whether
// the user wanted to read or to write.
func instead(keyword string, reading bool) string {
	switch keyword {
	case "BEGIN", "COMMIT", "END", "ROLLBACK", "SAVEPOINT", "RELEASE":
		return ": each request already runs as one transaction"
	case "ALTER":
		return ": change a replicated table in the schema files; drop and recreate a local table"
	case "ANALYZE", "REINDEX", "VACUUM":
		return ": the node maintains its database file automatically"
	case "SELECT", "VALUES", "EXPLAIN":
		return ": this request is for writes; use a query to read rows"
	case "INSERT", "REPLACE", "UPDATE", "DELETE":
		if reading {
			return ": this request is read-only; use a transaction to write"
		}
	}
	return ""
}

// ownFunction returns the name of an internal function that a statement calls; empty if it calls
// none. The authorizer cannot tell a call by a user from one by a trigger.
func ownFunction(sql string) string {
	for t := range sqltext.Tokens(sql) {
		if t.Kind != sqltext.Word && t.Kind != sqltext.Name {
			continue
		}
		if name := schema.Lower(t.Ident()); name == "_fb_touch" || name == "_fb_capture" {
			return name
		}
	}
	return ""
}

// apiPrefix begins the names of tables that users can read by SQL, and change only by the API.
const apiPrefix = "fleet_"

// ReservedName reports whether users may not create a table of this name: it belongs to the
// engine, to SQLite, or to the API.
func ReservedName(name string) bool {
	return strings.HasPrefix(name, schema.Reserved) || strings.HasPrefix(name, "sqlite_") || strings.HasPrefix(name, apiPrefix)
}
