package benchload

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// machinesEach is how many machines a node has at most: then they are written
// again, with new values.
const machinesEach = 200

// publisher writes machines on region nodes in turn.
type publisher struct {
	nodes places
	app   string
	run   string        // tells this run's machines from another's
	begun atomic.Uint64 // operations
}

func openPublish(_ context.Context, cfg Config) (operations, error) {
	return newPublisher(cfg)
}

func newPublisher(cfg Config) (*publisher, error) {
	nodes, err := cfg.Target.dial(client.Region)
	run := fmt.Sprintf("bench-%d-%d", os.Getpid(), time.Now().UnixMilli())
	return &publisher{nodes: nodes, app: cfg.App, run: run}, err
}

// id names the machine that operation i writes.
func (p *publisher) id(i uint64) string {
	return fmt.Sprintf("%s-%d", p.run, i/uint64(len(p.nodes))%machinesEach)
}

// image is the value that operation i gives its machine. No other has it.
func (p *publisher) image(i uint64) string { return fmt.Sprintf("%s@%d", p.run, i) }

func (p *publisher) do(ctx context.Context, i uint64, _ time.Time) error {
	p.begun.Add(1)
	n := p.nodes.turn(i)
	req := &regionv1.PublishRequest{Machines: []*regionv1.Machine{{
		Id: p.id(i), App: p.app, State: regionv1.MachineState_MACHINE_STATE_STARTED,
		Addresses: []string{"192.0.2.1"}, Image: p.image(i),
	}}}
	resp, err := regionv1.NewRegionServiceClient(n.conn).Publish(ctx, req)
	if err == nil && resp.GetWritten().GetChanged() != 1 {
		err = fmt.Errorf("%d rows changed, want 1", resp.GetWritten().GetChanged())
	}
	return at(n, err)
}

// close withdraws every machine of this run.
func (p *publisher) close(ctx context.Context) error {
	ids := make([][]string, len(p.nodes))
	for i := range min(p.begun.Load(), uint64(len(p.nodes)*machinesEach)) {
		n := i % uint64(len(p.nodes))
		ids[n] = append(ids[n], p.id(i))
	}
	var errs []error
	for i, n := range p.nodes {
		if len(ids[i]) > 0 {
			req := &regionv1.WithdrawRequest{Ids: ids[i], Why: regionv1.EndWhy_END_WHY_DESTROYED}
			_, err := regionv1.NewRegionServiceClient(n.conn).Withdraw(ctx, req)
			errs = append(errs, at(n, err))
		}
	}
	return errors.Join(append(errs, p.nodes.close())...)
}
