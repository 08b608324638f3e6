package cli

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	follow "github.com/firebreak-dev/firebreak/internal/corrosion"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/printable"
)

// printFollowEvent prints one line of progress. A follower goes on if nobody reads it.
func (e *env) printFollowEvent(ev follow.Event) {
	if e.format != formatTable {
		_ = e.json(ev)
		return
	}
	if ev.Table != "" {
		ev.Text = ev.Table + ": " + ev.Text
	}
	fmt.Fprintln(e.out, time.Now().UTC().Format(time.TimeOnly), printable.Line(ev.Text))
}

// compare prints comparisons until --for is over or ctx ends. The last one decides the
// exit code, and is the only one that -o json prints.
func (e *env) compare(ctx context.Context, in followFlags, cfg follow.Config) error {
	cfg.Pause = e.pause
	comparer, until := follow.NewComparer(cfg), time.Now().Add(in.period)
	var last *follow.Comparison
	for {
		round, err := comparer.Round(ctx, int(min(in.limit, 1<<31-1)))
		if err != nil && last != nil && ctx.Err() != nil {
			break
		} else if err != nil && (last == nil || time.Now().After(until)) {
			return err
		} else if err != nil {
			e.note("trying again: %v", err)
		} else if last = &round; e.format != formatJSON {
			if err := e.printComparison(round); err != nil {
				return err
			}
		}
		left := time.Until(until)
		if left <= 0 && err == nil || e.pause(ctx, min(cfg.Every, left)) != nil {
			break
		}
	}
	if e.format == formatJSON {
		if err := e.json(last); err != nil {
			return err
		}
	}
	if !last.Equal {
		return exit.With(exit.Failed, errors.New("the two sides differ"))
	}
	return nil
}

func (e *env) printComparison(c follow.Comparison) error {
	if e.format != formatTable {
		return e.json(c)
	}
	var tables, rows [][]string
	for _, t := range c.Tables {
		tables = append(tables, []string{t.Table, strconv.Itoa(t.CorrosionRows), strconv.Itoa(t.FirebreakRows), strconv.Itoa(t.InFlight), strconv.Itoa(t.Lasting)})
		for _, d := range t.Differences {
			what := "columns " + strings.Join(d.Columns, ", ")
			if d.Missing != "" {
				what = "missing in " + d.Missing
			}
			age := (time.Duration(d.ForMs) * time.Millisecond).Truncate(100 * time.Millisecond)
			rows = append(rows, []string{t.Table, follow.KeyText(t.KeyColumns, d.Key), what, age.String()})
		}
		if more := t.Lasting - len(t.Differences); more > 0 {
			e.note("%s: %d more rows differ: --limit %d lists all", t.Table, more, t.Lasting)
		}
	}
	err := e.values([]string{"TABLE", "CORROSION", "FIREBREAK", "IN FLIGHT", "DIFFER"}, tables)
	if len(rows) > 0 && err == nil {
		fmt.Fprintln(e.out)
		err = e.values([]string{"TABLE", "ROW", "DIFFERENCE", "FOR AT LEAST"}, rows)
	}
	for _, p := range c.Problems {
		fmt.Fprintln(e.out, printable.Line(p.Table+": "+p.Text))
	}
	return err
}
