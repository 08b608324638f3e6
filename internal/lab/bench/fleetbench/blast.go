package fleetbench

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/lab/real"
)

// side is what a fault did to one of the two federations of `firebreak dev compare`.
type side struct {
	Nodes   int `json:"nodes"`
	Touched int `json:"nodes_touched"`
	Edges   int `json:"edges"`
	Lost    int `json:"edges_lost"`
}

// comparison is the answer of `firebreak dev compare`.
type comparison struct {
	TwoLevels side `json:"two_levels"`
	Flat      side `json:"flat"`
}

const blastWorkers = 2 // of each region

// blast runs `firebreak dev compare`, in which a fleet of three regions and one flat
// cluster suffer the same fault. The faults of nodes run side by side, because their counts do
// not depend on speed. That of edges runs alone, because a router tries a third edge after 10 s.
func blast(ctx context.Context, r *bench.Run) error {
	binary, err := real.Build(ctx, "cmd/firebreak")
	if err != nil {
		return err
	}
	faults := [...]string{"storm", "kill"}
	var results [len(faults)]comparison
	var g errgroup.Group
	for i, fault := range faults {
		g.Go(func() (err error) {
			results[i], err = compare(ctx, binary, fault, "--duration", "4s")
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	for i, t := range results {
		if t.Flat.Touched == 0 {
			return fmt.Errorf("fault %s touched no node", faults[i])
		}
		r.Count(faults[i]+": nodes touched in other regions", float64(max(0, t.TwoLevels.Touched-blastWorkers)), "", bench.AtMost(0))
		r.Note("%s: one flat cluster of the same nodes has %d of %d touched", faults[i], t.Flat.Touched, t.Flat.Nodes)
	}
	t, err := compare(ctx, binary, "poison-edge", "--duration", "4s", "--requests", "off")
	if err != nil {
		return err
	}
	if t.TwoLevels.Lost == 0 {
		return errors.New("fault poison-edge reached no edge")
	}
	r.Count(fmt.Sprintf("poison-edge: edges lost of %d", t.TwoLevels.Edges), float64(t.TwoLevels.Lost), "", bench.AtMost(2))
	r.Note("poison-edge: one flat cluster without canaries loses %d of %d", t.Flat.Lost, t.Flat.Edges)
	return nil
}

func compare(ctx context.Context, binary, fault string, flags ...string) (t comparison, err error) {
	cmd := exec.CommandContext(ctx, binary, append([]string{"dev", "compare", "--fault", fault, "--workers", fmt.Sprint(blastWorkers), "-o", "json"}, flags...)...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 30 * time.Second
	var errs bytes.Buffer
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		return t, fmt.Errorf("dev compare --fault %s: %w: %s", fault, err, strings.TrimSpace(errs.String()))
	}
	if err := json.Unmarshal(out, &t); err != nil {
		return t, fmt.Errorf("answer of dev compare: %w", err)
	}
	return t, nil
}
