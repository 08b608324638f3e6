package postgres

import (
	"hash/crc32"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/coveragetable"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgrewrite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlshape"
)

// The databases that a router lists. Any other name means fleetDatabase.
const (
	fleetDatabase  = "fleet"  // each region runs the statement
	mergedDatabase = "merged" // the statement runs once, over the rows of all regions
)

// maxAdvised is the number of different statements for which a session suggests mergedDatabase.
// A client that polls would otherwise fill its log.
const maxAdvised = 100

// databases returns the names that the catalog lists besides the session's own.
func (s *session) databases() []string {
	if !s.server.cfg.Router {
		return nil
	}
	return []string{fleetDatabase, mergedDatabase}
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

// checkMerged refuses the settings that mergedDatabase lacks. No setting may leave out regions for
// longer than a transaction, because a pooler then gives the session to another client.
func (s *settings) checkMerged(name, value string, local bool) error {
	switch {
	case !s.merged || value == "":
	case name == settingReduce:
		return sqlstate.NotSupported.Errorf("%s does not work in the database %s", name, mergedDatabase).
			WithHint("Your SELECT already reads the rows of all regions. To combine the regions' own results, connect to the database %s.", fleetDatabase)
	case !local && (name == settingRegions || name == settingApp):
		return sqlstate.NotSupported.Errorf("%s cannot be set for a whole session of the database %s: a connection pool would pass it on to other clients", name, mergedDatabase).
			WithHint("Write WHERE region = '…' or WHERE app = '…' in the statement, or use SET LOCAL in its transaction.")
	}
	return nil
}

// setForSession reports whether a setting's value comes from a SET without LOCAL.
func (s *settings) setForSession(name string) bool {
	_, local := s.local[name]
	return !local && s.current[name] != "" && s.current[name] != s.startup[name]
}

// explainScope tells the client if a result may be mistaken for that of the whole fleet.
func (s *session) explainScope(st *statement, out *Result) {
	if s.settings.merged || !pgrewrite.ReadsTables(st.tokens) {
		return
	}
	if s.database == mergedDatabase {
		out.Warn(sqlstate.Warning.Errorf("this answer covers only one region, because this is the port of a region node").
			WithHint("Connect to the database %s of a router. To read only this region, use another database name.", mergedDatabase))
	}
	for _, name := range []string{settingRegions, settingApp} {
		if s.settings.setForSession(name) { // told each time: behind a pooler, this may be another client
			s.notice(sqlstate.Notice.Errorf("this answer is limited by the session's setting %s = '%.200s'", name, s.settings.get(name)).
				WithHint("RESET %s ends that. If clients share connections, use SET LOCAL.", name))
		}
	}
	if out.regions < 2 || s.settings.get(settingReduce) != "" || len(s.advised) == maxAdvised {
		return
	}
	sum := crc32.ChecksumIEEE([]byte(st.text))
	if !slices.Contains(s.advised, sum) && sqlshape.CombinesRows(st.sqlite.SQL) {
		s.advised = append(s.advised, sum)
		s.notice(sqlstate.Notice.Errorf(sqlshape.Caveat).WithHint("For one answer over all regions, connect to the database %s.", mergedDatabase))
	}
}

// notice sends a message that is less severe than a warning, unless the client has turned those off.
func (s *session) notice(n *sqlstate.Error) {
	if level := strings.ToLower(s.settings.get("client_min_messages")); level != "warning" && level != "error" {
		s.send(new(pgproto3.NoticeResponse(response("NOTICE", n))))
	}
}
