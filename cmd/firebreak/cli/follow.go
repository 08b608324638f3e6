package cli

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/corrosion"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/printable"
	"github.com/firebreak-dev/firebreak/internal/host/textfile"
)

const followHelp = `Keep tables of a region equal to those of a Corrosion agent (--from), or the agent's
equal to the region's (--to), until Ctrl-C. The command keeps no state, writes only
rows that differ, and goes on after a restart of either side. It overwrites and
deletes what others write to the target.

--from also adds the tables, columns and indexes that the region lacks, and drops
none. For --to, Corrosion's schema files must have the tables.

Changes come from the source's stream. A sweep compares all rows after each connection
and then periodically, and repairs what the stream has missed. A sweep deletes nothing if
the source's table is empty, or lacks more than ten rows and a tenth of the target's.

--compare writes nothing. It lists the rows that still differ after --grace, and
exits with 0 if there is none, else with 1.

This was tested against a mock of Corrosion's API. See docs/guides/from-corrosion.md.`

// followFlags are the flags of follow corrosion that need parsing or choose its mode.
type followFlags struct {
	from, to, tokenFile, caFile string
	tables, where               []string
	once, compare               bool
	period                      time.Duration
	limit                       uint
}

func followCommand(e *env) *cobra.Command {
	var in followFlags
	var cfg corrosion.Config
	c := e.withNodeFlags(&cobra.Command{
		Use:   "corrosion",
		Short: "Copy the rows of a running Corrosion agent and their changes, or copy them back",
		Long:  followHelp,
		Example: `  firebreak follow corrosion --from http://localhost:8080 --node iad/iad-1
  firebreak follow corrosion --from http://localhost:8080 --node iad/iad-1 --compare
  firebreak follow corrosion --to http://localhost:8080 --node iad/iad-1 --tables machines --where "machines: region = 'iad'"`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := errors.Join(in.checkMode(c), in.fill(&cfg, e.client.Timeout())); err != nil {
				return exit.With(exit.Usage, err)
			}
			defer cfg.Agent.Close()
			return follow(c.Context(), e, in, cfg)
		},
	})
	f := c.Flags()
	f.StringVar(&in.from, "from", "", "URL of the Corrosion agent to copy from")
	f.StringVar(&in.to, "to", "", "URL of the Corrosion agent to copy to")
	f.StringVar(&in.tokenFile, "token-file", "", "file with the bearer token of Corrosion's API")
	f.StringVar(&in.caFile, "corrosion-ca", "", "certificate authorities for an https URL (default: those of this host)")
	f.StringSliceVar(&in.tables, "tables", nil,
		"tables, each NAME or NAME=NAME_IN_FIREBREAK (default: all that Corrosion replicates)")
	f.StringArrayVar(&in.where, "where", nil, `only these rows of a table, on both sides: "TABLE: CONDITION" (repeatable)`)
	cmdflag.Positive(f, &cfg.Every, "every", 30*time.Second, "pause between two sweeps, or two comparisons")
	f.BoolVar(&in.once, "once", false, "sweep once and exit; with 1 if a difference is left")
	f.BoolVar(&cfg.AllowShrink, "allow-shrink", false, "with --once: let the sweep delete any number of rows")
	f.BoolVar(&in.compare, "compare", false, "list the rows that differ, and write nothing")
	cmdflag.Positive(f, &cfg.Grace, "grace", 5*time.Second, "with --compare: how long a row may differ")
	f.DurationVar(&in.period, "for", 0, "with --compare: repeat it for this long, and add up the time that rows differ")
	f.UintVar(&in.limit, "limit", 100, "with --compare: how many rows of a table to list")
	group := &cobra.Command{Use: "follow", Short: "Keep tables equal to those of another system"}
	group.AddCommand(c)
	return group
}

func (f followFlags) checkMode(c *cobra.Command) error {
	changed := c.Flags().Changed
	switch {
	case f.compare && (changed("once") || changed("allow-shrink")):
		return errors.New("--compare writes nothing: leave out --once and --allow-shrink")
	case !f.once && changed("allow-shrink"):
		return errors.New("--allow-shrink would apply at every restart: add --once, or leave it out")
	case !f.compare && (changed("grace") || changed("for") || changed("limit")):
		return errors.New("--grace, --for and --limit belong to --compare: add it, or leave them out")
	}
	return nil
}

// fill sets the fields of cfg that need parsing or files.
func (f followFlags) fill(cfg *corrosion.Config, timeout time.Duration) (err error) {
	if (f.from == "") == (f.to == "") {
		return errors.New("give one direction: --from URL copies from Corrosion, --to URL to it")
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
			return fmt.Errorf("--token-file: %s must hold the token and nothing else", f.tokenFile)
		}
	}
	if f.caFile != "" {
		pem, err := os.ReadFile(f.caFile)
		if err != nil {
			return fmt.Errorf("--corrosion-ca: %w", err)
		}
		agent.Roots = x509.NewCertPool()
		if !agent.Roots.AppendCertsFromPEM(pem) {
			return fmt.Errorf("--corrosion-ca: %s holds no certificate in PEM format", f.caFile)
		}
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
	var result error // not returned to the session, which would name the node as its cause
	err := e.client.Session(ctx, func(ctx context.Context, conn *client.Conn) error {
		cfg.Node = corrosion.NewNode(conn.Region(), e.client.Timeout())
		switch {
		case in.compare:
			result = compareSides(ctx, &e.printer, in, cfg)
		case in.once:
			result = corrosion.Once(ctx, cfg)
		default:
			result = corrosion.Run(ctx, cfg)
		}
		return nil
	})
	if ctx.Err() != nil && errors.Is(result, context.Canceled) {
		return errors.New("interrupted before the end")
	}
	return cmp.Or(err, result)
}

// printFollowEvent prints one line of progress. A follower goes on if nobody reads it.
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
	if err == nil && !last.Equal {
		return exit.With(exit.Failed, errors.New("the two sides differ"))
	}
	return err
}

func printComparison(p *printer, c corrosion.Comparison) error {
	var tables, rows [][]string
	for _, t := range c.Tables {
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
			p.note("%s: %d more rows differ: --limit %d lists all", t.Table, more, t.Lasting)
		}
	}
	err := p.values([]string{"TABLE", "CORROSION", "FIREBREAK", "IN FLIGHT", "DIFFER"}, tables)
	if len(rows) > 0 && err == nil {
		fmt.Fprintln(p.out)
		err = p.values([]string{"TABLE", "ROW", "DIFFERENCE", "FOR AT LEAST"}, rows)
	}
	for _, problem := range c.Problems {
		fmt.Fprintln(p.out, printable.Line(problem.Table+": "+problem.Text))
	}
	return err
}
