package cli

import (
	"context"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/presence"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// foundRegion is one region in the answer of where.
type foundRegion struct {
	Region   string `json:"region"`
	Locality string `json:"locality"`
	Class    uint32 `json:"class"`
	AtLeast  int    `json:"at_least"` // minimum number of machines in this class
}

type whereAnswer struct {
	App            string        `json:"app"`
	Regions        []foundRegion `json:"regions"` // nearest first
	Coverage       coverages     `json:"coverage"`
	Complete       bool          `json:"complete"`
	DirectoryAgeMS int64         `json:"directory_age_ms"` // negative if the router never had a directory in this process
}

func (e *env) whereCommand() *cobra.Command {
	return e.withTargetFlags(&cobra.Command{
		Use:   "where APP",
		Short: "Show in which regions an app has machines",
		Long: `Show in which regions an app has machines.

Exit code 0: found, and every region is covered. 3: no region has it, and every
region is covered. 4: some region is not covered, whatever was found.`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			if err := fleet.App(args[0]).Check(); err != nil {
				return exit.With(exit.Usage, err)
			}
			ctx, cancel := context.WithTimeout(c.Context(), e.client.Timeout())
			defer cancel()
			endpoints, err := e.client.Routers()
			if err != nil {
				return err
			}
			return e.client.AskFirst(ctx, client.Router, endpoints, func(ctx context.Context, conn *client.Conn) error {
				return e.where(ctx, conn, args[0])
			})
		},
	}, aRouter)
}

func (e *env) where(ctx context.Context, conn *client.Conn, app string) error {
	r, err := conn.Router().Lookup(ctx, &routerpb.LookupRequest{App: app})
	if err != nil {
		return err
	}
	a := whereAnswer{
		App: app, Regions: []foundRegion{}, Coverage: fromCoverage(r.GetCoverage()),
		Complete: r.GetComplete(), DirectoryAgeMS: r.GetDirectoryAgeMs(),
	}
	for _, f := range r.GetRegions() {
		low, _ := presence.Class(f.GetClass()).Bounds()
		a.Regions = append(a.Regions, foundRegion{f.GetRegion(), f.GetLocality(), f.GetClass(), low})
	}
	if len(a.Regions) == 0 && len(a.Coverage) == 0 {
		return errNoRegions
	}
	if err := e.printWhere(a); err != nil {
		return err
	}
	e.warnUncovered(a.Coverage)
	return answerError(len(a.Regions) > 0, a.Complete)
}

func (e *env) printWhere(a whereAnswer) error {
	if e.format != formatTable {
		return e.json(a)
	}
	var rows [][]string
	for _, f := range a.Regions {
		c := a.Coverage[f.Region]
		state := c.State
		if when := sinceText(c.AgeMS); !c.Covered() && when != "" {
			state += ": silent" + when
		}
		rows = append(rows, []string{f.Region, f.Locality, strconv.Itoa(f.AtLeast), state})
	}
	return e.table([]string{"REGION", "LOCALITY", "MACHINES AT LEAST", "COVERAGE"}, rows)
}
