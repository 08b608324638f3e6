package reseed

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
)

// Plan says what a reseed would do.
type Plan struct {
	Region     string   `json:"region"`
	Generation string   `json:"generation"` // for Run
	Nodes      []string `json:"nodes"`
	Away       []string `json:"away"` // members that do not answer

	// The checkpoint, unless the reseed is an undo.
	Moment  string   `json:"moment,omitempty"`
	Rows    uint64   `json:"rows"`
	Bytes   uint64   `json:"bytes"`
	Changes []Change `json:"changes"`
	Undone  *Undone  `json:"undone,omitempty"` // nil if the node cannot tell

	Back appreport.Generation `json:"-"` // to which an undo returns
}

// Change describes how a reseed would change one table.
type Change struct {
	Table string   `json:"table"`
	Lost  uint64   `json:"lost"`
	Back  uint64   `json:"back"`
	Keys  []string `json:"keys"` // examples of lost rows
}

// Undone names what people did after the checkpoint, and no daemon would do again.
type Undone struct {
	Drains    []string `json:"drains,omitempty"`
	Undrains  []string `json:"undrains,omitempty"`
	Published []string `json:"published,omitempty"`
	Withdrawn []string `json:"withdrawn,omitempty"`
	Omitted   uint32   `json:"omitted,omitempty"`
}

// Preview returns what Run would do. To find that out, one node restores the checkpoint next to its
// database.
func Preview(ctx context.Context, c *client.Client, cfg Config) (Plan, error) {
	r, err := find(ctx, c, cfg)
	if err != nil {
		return Plan{}, err
	}
	plan := Plan{
		Region: cfg.Region, Generation: r.nextGeneration().String(),
		Away: append([]string{}, r.away...), Changes: []Change{},
	}
	for _, n := range r.nodes {
		plan.Nodes = append(plan.Nodes, n.Name)
	}
	if cfg.Undo {
		plan.Back, err = r.undoTarget(r.nodes)
		return plan, err
	}
	first, err := r.restoreFirst(ctx, r.nodes)
	if err != nil {
		return Plan{}, err
	}
	plan.Moment = time.UnixMilli(first.answer.GetMomentUnixMs()).UTC().Format("2006-01-02T15:04:05.000Z")
	plan.Rows, plan.Bytes = first.answer.GetRows(), first.answer.GetBytes()
	for _, t := range first.answer.GetChanges() {
		keys := append([]string{}, t.GetKeys()...)
		plan.Changes = append(plan.Changes, Change{t.GetTable(), t.GetLost(), t.GetBack(), keys})
	}
	if u := first.answer.GetUndone(); u != nil {
		plan.Undone = &Undone{u.GetDrains(), u.GetUndrains(), u.GetPublished(), u.GetWithdrawn(), u.GetOmitted()}
	}
	return plan, nil
}

// nextGeneration returns a new generation above that of the global tier and of every node.
func (r *reseed) nextGeneration() appreport.Generation {
	next := appreport.Generation{Number: r.current.Number + 1, Bits: rand.Uint64()}
	for _, n := range r.nodes {
		next.Number = max(next.Number, n.generation.Number+1)
	}
	return next
}
