package cli

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/corrosion"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
)

const followHelp = `Copy the rows of a Corrosion agent to a region (--from), or the region's rows to
the agent (--to), and follow their changes until Ctrl-C. Both directions can run
at the same time. For one region, point every instance of this command at the
same node and the same agent. The node and the agent must both be reachable when
the command starts. After that, either may restart.

For each row, the node remembers the last version that was equal on both sides.
The command overwrites or deletes a row at the target only if the row still has
that version. If someone else has changed the row there, it is kept and reported
as "held". To replace it with the source's row, use --once --overwrite.

--from also creates the tables, columns and indexes that the region is missing,
and never drops any. For --to, Corrosion's schema files must define the tables.

Changes come from the source's stream. After each connection and then
periodically, a sweep compares all rows and repairs what the stream has missed.
A sweep deletes nothing if the source's table is empty. It also deletes nothing
if the deletions would exceed both ten rows and a tenth of the target's rows.
--once --allow-shrink turns off these two checks.

If a write at the node makes a row stop matching --where, --to copies it. If
--from has the same --where, the row then leaves the node: it is handed over.

Each row that the command deletes, or that a sweep overwrites, is first saved to
--undo-file, as a line of JSON. Deletes from the stream have "by":"stream", and
rows that were handed over have "by":"handover". Updates from the stream are not
saved. At 64 MiB the file is renamed to FILE.1, and 16 files are kept. While the
file cannot be written, nothing is deleted, and sweeps fail.

--restore writes the rows of an undo file back to the target. That includes rows
that writers deleted on purpose, so first select lines with grep. With --to, it
uses the lines that have "side":"corrosion"; with --from, the lines that have
"side":"firebreak". If a row has several lines, it uses the last line that a
follower saved. A restore also saves the rows that it changes, in lines that
have "by":"restore". To undo a restore, restore only those lines.

--compare writes nothing. It exits with 0 if both sides are equal, with 5 if an
agent does not answer, and with 1 if it finds:

    - a row that differs for longer than --grace, including a row in Firebreak
      that does not match --where
    - a node of the region that is down or not ready, or whose writes do not
      arrive within --grace; evicted nodes and expired hosts do not count
    - a withheld record of a compared table
    - a Corrosion table, column or row that Firebreak rejects or does not have
    - rows for which the --where condition is NULL

A row counts as "in flight" if it becomes equal within --grace. So does a row
that keeps changing, if a follower copies it in that time and the agents
exchange their writes. Lines with "not compared" list data outside of --where
and --tables, and tables and columns that only Firebreak has.

docs/guides/from-corrosion.md has the steps of a migration.`

// followFlags are the flags of follow corrosion that need parsing or choose its mode.
type followFlags struct {
	from, to, tokenFile, caFile, restore string
	tables, where, agents                []string
	once, compare                        bool
	period                               time.Duration
	limit                                uint
}

func followCommand(e *env) *cobra.Command {
	var in followFlags
	var cfg corrosion.Config
	c := e.withNodeFlags(&cobra.Command{
		Use:         "corrosion",
		Short:       "Continuously copy rows from or to a running Corrosion agent",
		Annotations: jsonhelp.Section(followJSON),
		Long:        followHelp,
		Example: `  firebreak follow corrosion --from http://localhost:8080 --node iad/iad-1
  firebreak follow corrosion --from http://localhost:8080 --node iad/iad-1 --compare
  firebreak follow corrosion --to http://localhost:8080 --node iad/iad-1 --tables machines --where "machines: region = 'iad'"`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := errors.Join(in.checkMode(c), in.fill(&cfg, e.client.Timeout())); err != nil {
				return exit.With(exit.Usage, err)
			}
			for _, agent := range append(cfg.Others, cfg.Agent) {
				defer agent.Close()
			}
			return follow(c.Context(), e, in, cfg)
		},
	})
	f := c.Flags()
	f.StringVar(&in.from, "from", "", "URL of the Corrosion agent to copy from")
	f.StringVar(&in.to, "to", "", "URL of the Corrosion agent to copy to")
	f.StringVar(&in.tokenFile, "token-file", "", "file with the bearer token of Corrosion's API")
	f.StringVar(&in.caFile, "corrosion-ca", "", "CA file for an https URL (default: the system's CAs)")
	f.StringSliceVar(&in.tables, "tables", nil,
		"tables to copy, each NAME or NAME=NAME_IN_FIREBREAK (default: all that Corrosion replicates)")
	f.StringArrayVar(&in.where, "where", nil, `only these rows of a table, on both sides: "TABLE: CONDITION" (repeatable)`)
	cmdflag.Positive(f, &cfg.Every, "every", 30*time.Second, "pause between two sweeps (full passes over all rows), or between two runs of --compare")
	f.BoolVar(&in.once, "once", false, "compare and copy all rows once, and exit; the exit code is 1 if a difference remains")
	f.BoolVar(&cfg.AllowShrink, "allow-shrink", false, "with --once: allow deleting any number of rows at the target, and continue even if the Corrosion agent has lost data")
	f.BoolVar(&cfg.Overwrite, "overwrite", false, "with --once: also replace rows that someone else has written at the target")
	f.StringVar(&cfg.UndoFile, "undo-file", "", "backup file for the rows that the command deletes, or that a sweep overwrites (default: firebreak/follow-undo.ndjson in $XDG_STATE_HOME)")
	f.StringVar(&in.restore, "restore", "", "write the rows in this undo file back to the target, and exit")
	f.BoolVar(&in.compare, "compare", false, "list the rows that differ, and write nothing")
	f.StringSliceVar(&in.agents, "agents", nil, "with --compare: URLs of other Corrosion agents to include in the comparison")
	cmdflag.Positive(f, &cfg.Grace, "grace", 5*time.Second, "with --compare: how long a row may differ, or a node may lag, before it is reported")
	f.DurationVar(&in.period, "for", 0, "with --compare: repeat the comparison for this long, and track how long each row differs")
	f.UintVar(&in.limit, "limit", 100, "with --compare: how many rows of a table to list")
	group := &cobra.Command{Use: "follow", Short: "Keep tables in sync with Corrosion"}
	group.AddCommand(c)
	return group
}

func (f followFlags) checkMode(c *cobra.Command) error {
	changed := c.Flags().Changed
	switch {
	case changed("restore") && (f.restore == "" || f.compare || f.once || changed("tables") || changed("where")):
		return errors.New("--restore needs a file, and cannot be combined with --once, --compare, --tables or --where; to restore only part of the file, first select its lines with grep")
	case f.compare && (changed("once") || changed("allow-shrink") || changed("overwrite")):
		return errors.New("--compare writes nothing: omit --once, --allow-shrink and --overwrite")
	case !f.once && changed("overwrite"):
		return errors.New("add --once, or remove --overwrite: without --once, --overwrite would apply again whenever this command restarts")
	case !f.once && changed("allow-shrink"):
		return errors.New("add --once, or remove --allow-shrink: without --once, --allow-shrink would apply again whenever this command restarts")
	case !f.compare && (changed("grace") || changed("for") || changed("limit") || changed("agents")):
		return errors.New("--agents, --grace, --for and --limit require --compare: add --compare, or remove those flags")
	}
	return nil
}

// fill sets the fields of cfg that need parsing or files.
func (f followFlags) fill(cfg *corrosion.Config, timeout time.Duration) (err error) {
	if (f.from == "") == (f.to == "") {
		return errors.New("give one direction: --from URL copies from Corrosion, --to URL copies to Corrosion")
	}
	cfg.Back = f.to != ""
	agent := corrosion.AgentConfig{URL: cmp.Or(f.from, f.to), Timeout: timeout}
	if f.tokenFile != "" {
		text, err := textfile.Read(f.tokenFile)
		if err != nil {
			return fmt.Errorf("--token-file: %w", err)
		}
		agent.Token = strings.TrimSpace(text)
		if agent.Token == "" || strings.ContainsFunc(agent.Token, func(r rune) bool { return r <= ' ' || r > '~' }) {
			return fmt.Errorf("--token-file: %s must contain only the token", f.tokenFile)
		}
	}
	if f.caFile != "" {
		pem, err := os.ReadFile(f.caFile)
		if err != nil {
			return fmt.Errorf("--corrosion-ca: %w", err)
		}
		agent.Roots = x509.NewCertPool()
		if !agent.Roots.AppendCertsFromPEM(pem) {
			return fmt.Errorf("--corrosion-ca: %s contains no certificate in PEM format", f.caFile)
		}
	}
	for _, url := range f.agents {
		other := agent
		other.URL = url
		a, err := corrosion.NewAgent(other)
		if err != nil {
			return fmt.Errorf("--agents %q: %w", url, err)
		}
		cfg.Others = append(cfg.Others, a)
	}
	var errs [3]error
	cfg.Agent, errs[0] = corrosion.NewAgent(agent)
	cfg.Tables, errs[1] = corrosion.ParseNames(f.tables)
	cfg.Where, errs[2] = corrosion.ParseFilters(f.where)
	return errors.Join(errs[:]...)
}

// follow runs the mode that the flags have chosen.
func follow(ctx context.Context, e *env, in followFlags, cfg corrosion.Config) error {
	cfg.Pause = e.pause
	cfg.Report = func(ev corrosion.Event) { printFollowEvent(&e.printer, ev) }
	if cfg.UndoFile == "" && !in.compare {
		cfg.UndoFile = defaultUndoFile(&e.printer)
	}
	var result error // not returned to the session, which would name the node as its cause
	err := e.client.Session(ctx, func(ctx context.Context, conn *client.Conn) error {
		cfg.Node = corrosion.NewNode(conn.Region(), conn.Admin(), e.client.Timeout())
		switch {
		case in.compare:
			result = compareSides(ctx, &e.printer, in, cfg)
		case in.restore != "":
			result = restoreRows(ctx, cfg, in.restore)
		case in.once:
			result = corrosion.Once(ctx, cfg)
		default:
			result = corrosion.Run(ctx, cfg)
		}
		return nil
	})
	if ctx.Err() != nil && errors.Is(result, context.Canceled) {
		return errors.New("the command was interrupted before it finished")
	}
	return cmp.Or(err, result)
}

// defaultUndoFile returns a path in the user's state directory. A service often has none that it can write, and
// then gets a temporary directory.
func defaultUndoFile(p *printer) string {
	const name = "follow-undo.ndjson"
	history := historyPath()
	if dir := filepath.Dir(history); history != "" && os.MkdirAll(dir, 0o700) == nil && unix.Access(dir, unix.W_OK) == nil {
		return filepath.Join(dir, name)
	}
	dir, err := os.MkdirTemp("", "firebreak-follow-")
	if err != nil {
		return ""
	}
	p.note("$XDG_STATE_HOME is not writable, so this command will save rows in %s (a temporary file) before it overwrites or deletes them: choose a permanent file with --undo-file", filepath.Join(dir, name))
	return filepath.Join(dir, name)
}

func restoreRows(ctx context.Context, cfg corrosion.Config, path string) error {
	file, err := os.Open(path)
	if err != nil {
		return exit.Usagef("--restore: %w", err)
	}
	defer file.Close()
	return corrosion.Restore(ctx, cfg, file)
}

// printFollowEvent prints one line of progress. A follower continues if nobody reads it.
func printFollowEvent(p *printer, ev corrosion.Event) {
	_ = p.print(ev, p.line("%s %s", time.Now().UTC().Format(time.TimeOnly), printable.Line(ev.String())))
}

// compareSides prints each comparison. The last one decides the exit code, and is the only one that
// -o json prints.
func compareSides(ctx context.Context, p *printer, in followFlags, cfg corrosion.Config) error {
	last, err := corrosion.Compare(ctx, cfg, corrosion.Rounds{
		For:    in.period,
		Limit:  int(min(in.limit, math.MaxInt32)),
		Failed: func(err error) { p.note("trying again: %v", err) },
		Done: func(c corrosion.Comparison) error {
			return p.printList(nil, []any{c}, func() error { return printComparison(p, c) })
		},
	})
	if err == nil {
		err = p.printList(last, nil, func() error { return nil })
	}
	switch {
	case err != nil || last.Equal:
		return err
	case slices.ContainsFunc(last.Tables, func(t corrosion.ComparedTable) bool { return t.Lasting > 0 }):
		return exit.With(exit.Failed, errors.New("the data in Corrosion and Firebreak differs"))
	}
	return exit.With(exit.Failed, errors.New("some data could not be compared: fix the listed problems, and compare again"))
}

func printComparison(p *printer, c corrosion.Comparison) error {
	var tables, rows [][]string
	for _, t := range c.Tables {
		if t.Agent != "" {
			t.Table += " at " + t.Agent
		}
		tables = append(tables, []string{t.Table, strconv.Itoa(t.CorrosionRows), strconv.Itoa(t.FirebreakRows),
			strconv.Itoa(t.InFlight), strconv.Itoa(t.Lasting)})
		for _, d := range t.Differences {
			what := "columns " + strings.Join(d.Columns, ", ")
			if d.Missing != "" {
				what = "missing in " + d.Missing
			}
			age := (time.Duration(d.ForMs) * time.Millisecond).Truncate(100 * time.Millisecond)
			rows = append(rows, []string{t.Table, corrosion.KeyText(t.KeyColumns, d.Key), what, age.String()})
		}
		if more := t.Lasting - len(t.Differences); more > 0 {
			p.note("%s: %d more rows differ: --limit %d shows all of them", t.Table, more, t.Lasting)
		}
	}
	err := p.values([]string{"TABLE", "CORROSION", "FIREBREAK", "IN FLIGHT", "DIFFER"}, tables)
	if len(rows) > 0 && err == nil {
		fmt.Fprintln(p.out)
		err = p.values([]string{"TABLE", "ROW", "DIFFERENCE", "FOR AT LEAST"}, rows)
	}
	for _, problem := range c.Problems {
		fmt.Fprintln(p.out, printable.Line(strings.TrimPrefix(problem.Table+": "+problem.Text, ": ")))
	}
	for _, omitted := range c.NotCompared {
		fmt.Fprintln(p.out, "not compared:", printable.Line(strings.TrimPrefix(omitted.Table+": "+omitted.Text, ": ")))
	}
	return err
}

const followJSON = `
One event per line:
event | the type of event: schema, progress, swept, changes, refused, held, problem, retry or note
table, text |

The events "swept" and "changes" add:
rows | number of rows at the source
written, deleted | number of rows written and deleted since the last such event
refused | number of rows that the target still rejects
held | number of rows that were not overwritten, because someone else wrote them at the target

With --compare (with --for, ndjson prints each comparison, and json the last):
equal | true if no lasting difference and no problem was found; data listed in 'not_compared' may still differ
problems, not_compared | lists of:
  table | empty if the entry is about nodes or agents
  text |
  rows | present if the entry counts rows
tables | one object for each table:
  table, key_columns, corrosion_rows, firebreak_rows |
  agent | present with --agents
  in_flight | number of rows that differed only briefly
  lasting | number of rows that still differ
  differences | the rows that have differed for the longest time:
    key |
    missing_in | the side that does not have the row: "corrosion" or "firebreak"
    columns | the columns that differ
    for_ms | time since the command first saw the row differ
`
