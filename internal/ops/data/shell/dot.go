package shell

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
)

// dotCommand is a command of the shell, such as .tables.
type dotCommand struct {
	name, args, help string
	run              func(s *shell, ctx context.Context, args []string) error
}

func dotCommands() []dotCommand {
	return []dotCommand{
		{".tables", "[PATTERN]", "list the tables; PATTERN is a LIKE pattern", (*shell).tables},
		{".schema", "[TABLE]", "show the CREATE statements of tables and indexes", (*shell).schema},
		{".mode", "MODE", "set the output format: " + strings.Join(Modes(), ", "), (*shell).setMode},
		{".timer", "on|off", "show how long each statement takes", (*shell).setTimer},
		{".help", "", "show this help", (*shell).help},
		{".quit", "", "exit the shell", func(*shell, context.Context, []string) error { return errQuit }},
		{".exit", "", "exit the shell", func(*shell, context.Context, []string) error { return errQuit }},
	}
}

func (s *shell) dot(ctx context.Context, line string) error {
	words := strings.Fields(strings.TrimSuffix(line, ";"))
	all := dotCommands()
	i := slices.IndexFunc(all, func(c dotCommand) bool { return c.name == words[0] })
	switch {
	case i < 0:
		return fmt.Errorf("unknown command %s: see .help", words[0])
	case len(words) > 2 || len(words) > 1 && all[i].args == "":
		return fmt.Errorf("%s takes %s", words[0], strings.TrimSpace("only "+all[i].args))
	}
	return all[i].run(s, ctx, words[1:])
}

// notInternal is an SQL condition that excludes internal tables of SQLite,
// the engine and follow corrosion.
const notInternal = ` name NOT LIKE 'sqlite\_%' ESCAPE '\' AND name NOT LIKE '\_fb\_%' ESCAPE '\'` +
	` AND name NOT LIKE '\_litestream\_%' ESCAPE '\' AND name NOT GLOB '_agreed_*' AND name NOT GLOB '_followe[dr]*'`

// tablesSQL lists tables and views.
const tablesSQL = "SELECT name FROM sqlite_schema WHERE type IN ('table', 'view') AND" + notInternal +
	" ORDER BY name"

func (s *shell) tables(ctx context.Context, args []string) error {
	sql := tablesSQL
	if len(args) > 0 {
		sql = strings.Replace(sql, " ORDER", " AND name LIKE "+schema.Literal(record.Of(args[0]))+" ORDER", 1)
	}
	r, err := s.DB.ReadSchema(ctx, sql)
	if err != nil {
		return err
	}
	s.printNotices(r)
	for _, row := range r.Rows {
		fmt.Fprintln(s.Out, printable.Text(sqlvalue.Text(row[0])))
	}
	return nil
}

func (s *shell) schema(ctx context.Context, args []string) error {
	sql := "SELECT sql FROM sqlite_schema WHERE sql IS NOT NULL AND type <> 'trigger' AND" + notInternal
	if len(args) > 0 {
		name := (sqltext.Token{Kind: sqltext.Name, Text: args[0]})
		if !strings.ContainsAny(args[0][:1], "\"`[") {
			name.Kind = sqltext.Word
		}
		sql += " AND tbl_name = " + schema.Literal(record.Of(name.Ident())) + " COLLATE NOCASE"
	}
	r, err := s.DB.ReadSchema(ctx, sql+" ORDER BY tbl_name, type DESC, name")
	if err != nil {
		return err
	}
	s.printNotices(r)
	if len(args) > 0 && len(r.Rows) == 0 {
		return fmt.Errorf("there is no table %s: see .tables", args[0])
	}
	for _, row := range r.Rows {
		if row[0].Type != record.Text {
			continue
		}
		for line := range strings.Lines(row[0].Data) {
			fmt.Fprint(s.Out, printable.Text(strings.TrimRight(strings.ReplaceAll(line, "\t", "    "), "\r\n")))
			if strings.HasSuffix(line, "\n") {
				fmt.Fprintln(s.Out)
			}
		}
		fmt.Fprintln(s.Out, ";")
	}
	return nil
}

func (s *shell) setMode(_ context.Context, args []string) error {
	if err := s.Mode.Set(strings.Join(args, "")); err != nil {
		return fmt.Errorf(".mode: %w", err)
	}
	return nil
}

func (s *shell) setTimer(_ context.Context, args []string) error {
	if len(args) == 0 || args[0] != "on" && args[0] != "off" {
		return fmt.Errorf(".timer takes on or off")
	}
	s.timer = args[0] == "on"
	return nil
}

func (s *shell) help(context.Context, []string) error {
	for _, c := range dotCommands() {
		fmt.Fprintf(s.Out, "%-18s %s\n", strings.TrimSpace(c.name+" "+c.args), c.help)
	}
	fmt.Fprintf(s.Out, "%-18s %s\n", "SQL ;", "a statement may span lines; each write is its own transaction")
	return nil
}
