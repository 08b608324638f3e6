package fakeworker_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/nodetest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// killable is a node that can drop its daemon's stream, and refuse new ones.
type killable struct {
	*nodetest.Node
	down atomic.Bool
	drop context.CancelFunc // ends the open stream
}

func (n *killable) Instructions(
	ctx context.Context, r *regionv1.InstructionsRequest, o ...grpc.CallOption,
) (regionv1.RegionService_InstructionsClient, error) {
	if n.down.Load() {
		return nil, errors.New("connection refused")
	}
	ctx, n.drop = context.WithCancel(ctx)
	return n.Node.Instructions(ctx, r, o...)
}

func TestApplyWaitsUntilTheDaemonHasReconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &killable{Node: nodetest.New()}
		d, _ := newDaemon(t, n, devfleet.NewTruth())
		defer run(t, d)()
		tell(t, d)
		kill := func() {
			n.down.Store(true)
			n.drop()
			synctest.Wait()
		}

		kill()
		n.down.Store(false) // the node is ready again, and the daemon still backs off
		if err := d.Apply(t.Context(), devfleet.Change{ID: "a", App: "web"}); err != nil || n.Rows()["a"] == nil {
			t.Errorf("after a restart: %v; the node has %v", err, n.Rows())
		}

		kill()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := d.Apply(ctx, devfleet.Change{ID: "b", App: "web"}); err == nil || !strings.Contains(err.Error(), "connection refused") {
			t.Errorf("with the node down: %v", err)
		}
	})
}

func TestApplyReturnsARefusalEvenIfTheRetrySucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.New()
		d, _ := newDaemon(t, n, devfleet.NewTruth())
		defer run(t, d)()
		tell(t, d)
		full := errors.New("the disk is full")
		next := full
		n.Fail(func() (before, after error) {
			before = next
			next = nil
			return before, nil
		})
		if err := d.Apply(t.Context(), devfleet.Change{ID: "a", App: "web"}); !errors.Is(err, full) {
			t.Errorf("got %v, want the node's reason", err)
		}
		if err := d.Apply(t.Context(), devfleet.Change{ID: "b", App: "web"}); err != nil {
			t.Errorf("the next change: %v", err)
		}
	})
}
