// Package reseed restores a whole region from a checkpoint of one of its nodes, or undoes that.
//
// Preview changes nothing: it tells what would be lost, and picks a new generation. Run then takes
// three steps:
//
//  1. The nodes restore the checkpoint next to their databases. After an error, nothing has changed.
//  2. A global node raises the region's generation.
//  3. All nodes restart in that generation. A node without the checkpoint starts empty, and fetches the
//     data from its peers.
//
// Run skips nodes that are already in the new generation, so it can be repeated after an
// interruption. Join brings in a node that was away.
package reseed

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/wire"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Config says which data a region is to have.
type Config struct {
	Region string

	// The checkpoint, unless Undo is set.
	From     string    // address of the checkpoints, as the region's nodes reach it
	Of       string    // node that made the checkpoint
	At       time.Time // the last checkpoint at or before this time; zero means the newest
	BudgetMB uint64    // what all nodes together may restore at the same time; one node always may

	Undo bool                 // return to the data that an earlier reseed has put aside
	Back appreport.Generation // generation of that data; zero means the one before the last reseed

	Note func(format string, args ...any) // reports progress; Run requires it
}

// reseed is a region as one call of Preview or Run has found it. It is constant after find.
type reseed struct {
	Config
	client *client.Client

	current appreport.Generation // as the global tier knows it
	nodes   []node               // that answer, sorted by name; never empty
	away    []string             // members that are not in nodes, sorted
}

// Result lists the nodes that restart in a new generation, and those that were not reached.
type Result struct {
	Region     string   `json:"region"`
	Generation string   `json:"generation"`
	Begun      []string `json:"begun"`
	Missed     []string `json:"missed"`

	errs []error // of the requests to the missed nodes
}

// Err returns nil if every node was reached. The error has the exit code for a partial result.
func (r Result) Err() error {
	if len(r.Missed) == 0 {
		return nil
	}
	return exit.With(exit.Partial, errors.Join(errors.Join(r.errs...), fmt.Errorf(
		"nodes %s were not reached: once one is running, add it to the restored region: firebreak region reseed %s --join ADDRESS",
		strings.Join(r.Missed, ", "), r.Region)))
}

// Run reseeds the region, which continues in the generation next. Nodes that it does not reach in
// the last step are no error of Run: see Result.Err.
func Run(ctx context.Context, c *client.Client, cfg Config, next appreport.Generation) (Result, error) {
	r, err := find(ctx, c, cfg)
	if err != nil {
		return Result{}, err
	}
	left := slices.DeleteFunc(slices.Clone(r.nodes), func(n node) bool { return n.generation.Number >= next.Number })
	var lacksCopy []string
	var back appreport.Generation
	switch {
	case len(left) == 0:
	case cfg.Undo:
		back, err = r.undoTarget(left)
	default:
		lacksCopy, err = r.prepare(ctx, left)
	}
	if err != nil {
		return Result{}, fmt.Errorf("%w\nnothing has changed: the region continues as before", err)
	}
	err = c.AskGlobal(ctx, func(ctx context.Context, conn *client.Conn) error {
		request := &globalpb.RaiseGenerationRequest{Region: cfg.Region, Generation: wire.EncodeGeneration(next)}
		_, err := conn.Operator().RaiseGeneration(ctx, request)
		return err
	})
	if err != nil {
		return Result{}, err
	}
	_, errs := client.AllAtMost(len(left), left, func(n node) (any, error) { // all at once
		if slices.Contains(lacksCopy, n.Name) {
			return nil, restart(ctx, c, n.Endpoint, next, next)
		}
		return nil, restart(ctx, c, n.Endpoint, next, back)
	})
	result := Result{Region: cfg.Region, Generation: next.String(), Begun: []string{}, Missed: []string{}, errs: errs}
	for i, n := range left {
		if errs[i] == nil {
			result.Begun = append(result.Begun, n.Name)
		} else {
			result.Missed = append(result.Missed, n.Name)
		}
	}
	result.Missed = append(result.Missed, r.away...)
	return result, nil
}

// Join makes a node that missed the last reseed start empty in the region's
// current generation. The address is its host:port.
func Join(ctx context.Context, c *client.Client, region, address string) (Result, error) {
	current, _, err := lookUp(ctx, c, region)
	if err != nil {
		return Result{}, err
	}
	at := client.Endpoint{Role: client.Region, Region: region, Name: address, Address: address}
	if err := restart(ctx, c, at, current, current); err != nil {
		return Result{}, err
	}
	return Result{Region: region, Generation: current.String(), Begun: []string{address}, Missed: []string{}}, nil
}

// restart makes a node restart in the generation next, with its data of the generation back. If back
// is zero, it uses the checkpoint that it has restored. If back is next, it has no such data and starts
// empty. There is no time limit.
func restart(ctx context.Context, c *client.Client, at client.Endpoint, next, back appreport.Generation) error {
	request := &regionpb.ReseedRequest{Generation: wire.EncodeGeneration(next)}
	if back != (appreport.Generation{}) {
		request.Back = wire.EncodeGeneration(back)
	}
	return c.Ask(ctx, client.Region, at, func(ctx context.Context, conn *client.Conn) error {
		_, err := conn.Region().Reseed(ctx, request)
		return err
	})
}

// interrupted reports whether an earlier run has already restarted all nodes but those that are left.
func (r *reseed) interrupted(left []node) bool { return len(left) < len(r.nodes) }

// undoTarget returns the generation to which the nodes that are left return: Back, or the one that
// the last reseed has replaced. After an interruption, these nodes cannot tell the latter.
func (r *reseed) undoTarget(left []node) (appreport.Generation, error) {
	back := r.Back
	if back != (appreport.Generation{}) {
		has := func(n node) bool { return n.aside == back || n.generation == back }
		if !r.interrupted(left) && !slices.ContainsFunc(left, has) {
			return back, exit.With(exit.NotFound, fmt.Errorf(
				"no node of region %s has data of generation %v: --undo without a value finds the previous generation", r.Region, back))
		}
		return back, nil
	}
	if r.interrupted(left) {
		return back, exit.Usagef("an earlier undo was interrupted after it had reverted some nodes: " +
			"to finish it, run the command that it printed. That command passes the target generation to --undo")
	}
	for _, n := range left {
		if n.aside.Number > back.Number {
			back = n.aside
		}
	}
	if back.Number == 0 {
		return back, exit.With(exit.NotFound,
			fmt.Errorf("no node of region %s has data from before a reseed: there is no reseed to undo", r.Region))
	}
	return back, nil
}
