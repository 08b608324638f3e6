package postgres

import (
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/coveragetable"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgrewrite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// The databases of a router.
const (
	mergedDatabase  = "merged"  // the statement runs once, over the rows of all regions
	regionsDatabase = "regions" // each region runs the statement
)

// databases returns the names that the catalog lists besides the session's own.
func (s *session) databases() []string {
	if !s.server.cfg.Router {
		return nil
	}
	return []string{mergedDatabase, regionsDatabase}
}

// checkDatabase refuses a name with which a client could take some regions for the whole fleet.
func (s *session) checkDatabase() error {
	ofRouter := s.database == mergedDatabase || s.database == regionsDatabase
	switch {
	case s.server.cfg.Router && !ofRouter:
		// Most drivers hide a hint, so the message has the remedy.
		return sqlstate.UnknownDatabase.Errorf("database %.60q does not exist: connect to %q for one answer over all regions, "+
			"or to %q to let each region answer by itself", s.database, mergedDatabase, regionsDatabase)
	case !s.server.cfg.Router && ofRouter:
		return sqlstate.UnknownDatabase.Errorf("only a router has the database %q, and this is a region node: "+
			`connect to a router, or to the database "firebreak" to read just this region`, s.database)
	}
	return nil
}

// regionColumn returns the column that a router adds to these columns.
func regionColumn(columns []pgvalue.Column) pgvalue.Column {
	if slices.ContainsFunc(columns, func(c pgvalue.Column) bool { return strings.EqualFold(c.Name, "region") }) {
		return pgvalue.Column{Name: "fleet_region", Type: pgvalue.Text}
	}
	return pgvalue.Column{Name: "region", Type: pgvalue.Text}
}

// mergedTables returns the tables of mergedDatabase: the regions' tables, each with its hidden
// column, and the table of coverage.
func mergedTables(own pgrewrite.Schema) pgrewrite.Schema {
	tables := pgrewrite.Schema{}
	for _, c := range coveragetable.Columns() {
		tables[coveragetable.Name] = append(tables[coveragetable.Name], pgvalue.Column{Name: c.Name, Type: pgvalue.OfColumn(c.Type)})
	}
	for name, columns := range own {
		tables[name] = append(columns, regionColumn(columns))
	}
	return tables
}

// lacksTable reports whether a name after FROM or JOIN is neither a known table, a function nor
// defined by WITH.
func lacksTable(tables pgrewrite.Schema, tokens []pgrewrite.Token) bool {
	is := func(i int, word string) bool { return i >= 0 && i < len(tokens) && tokens[i].Is(word) }
	defined := map[string]bool{}
	for i, t := range tokens {
		if t.Kind != sqltext.Word && t.Kind != sqltext.Name || is(i+1, ".") {
			continue
		}
		name := schema.Lower(t.Ident())
		before := i - 1
		if is(before, ".") {
			before -= 2
		}
		switch {
		case is(i+1, "("), is(i+1, "AS") && (is(i+2, "(") || is(i+2, "NOT") || is(i+2, "MATERIALIZED")):
			defined[name] = true
		case tables[name] != nil, defined[name]:
		case is(before, "JOIN"), pgrewrite.BeginsFrom(tokens, before):
			return true
		}
	}
	return false
}

// checkMerged refuses the setting that mergedDatabase lacks.
func (s *settings) checkMerged(name, value string) error {
	if s.merged && name == settingReduce && value != "" {
		return sqlstate.NotSupported.Errorf("%s does not work in the database %s", name, mergedDatabase).
			WithHint("Your SELECT already reads the rows of all regions. To combine the regions' own results, connect to the database %s.", regionsDatabase)
	}
	return nil
}
