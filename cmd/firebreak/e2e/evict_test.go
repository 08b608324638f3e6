//go:build integration

package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	adminv1 "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// deafen drops the UDP packets that others send to a node. TCP only gets slower.
func (w *world) deafen(n devfleet.Node, others ...devfleet.Node) {
	rule := link.Rule{To: []link.Node{link.Node(n.String())}, Quality: link.Quality{Loss: 1}}
	for _, o := range others {
		rule.Nodes = append(rule.Nodes, link.Node(o.String()))
	}
	w.Add(rule)
}

// unplug cuts all links of a node.
func (w *world) unplug(n devfleet.Node) {
	w.Add(link.Rule{Nodes: []link.Node{link.Node(n.String())}, Quality: link.Quality{Cut: true}})
}

func (w *world) evict(ctx context.Context, by, n devfleet.Node) error {
	_, err := adminv1.NewAdminServiceClient(w.Conn(by)).EvictWorker(ctx, &adminv1.EvictWorkerRequest{Worker: string(n.Name), AllowShrink: true})
	return err
}

// untilEvictionIsRefused waits for the refusal that names the UDP port of n.
func (w *world) untilEvictionIsRefused(by, n devfleet.Node) {
	w.t.Helper()
	w.until("the eviction is refused", func(ctx context.Context) error {
		err := w.evict(ctx, by, n)
		if err == nil {
			w.t.Fatalf("%v was evicted while it answers", n)
		}
		if strings.Contains(err.Error(), "cannot reach any peer") && strings.Contains(err.Error(), n.Gossip) {
			return nil
		}
		return err
	})
}

// untilListed waits until the directory has an app, or until it does not.
func (w *world) untilListed(app fleet.App, want bool) {
	w.t.Helper()
	w.until(fmt.Sprintf("%s is listed: %v", app, want), func(ctx context.Context) error {
		found, err := w.Lookup(ctx, w.Plan().Of(devfleet.Global)[0], app)
		if err == nil && len(found.Regions) > 0 != want {
			err = fmt.Errorf("it is in %v", found.Regions)
		}
		return err
	})
}

// untilRefused waits until a gateway says that global refuses it as evicted, or until it does not.
func (w *world) untilRefused(n devfleet.Node, want bool) {
	w.t.Helper()
	w.until(fmt.Sprintf("global refuses %v: %v", n, want), func(ctx context.Context) error {
		s, err := w.Region(n).Status(ctx, &regionv1.StatusRequest{})
		if alarms := strings.Join(s.GetAlarms(), "\n"); err == nil && strings.Contains(alarms, "was evicted from region") != want {
			err = errors.New("its alarms: " + alarms)
		}
		return err
	})
}

func TestGatewayWithoutUDPIsEvictedOnlyWhileUnreachableAndThenRefused(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3, "iad")
	nodes := w.Plan().In("iad")
	by, deaf := nodes[0], nodes[1]
	machine := &regionv1.Machine{Id: "m1", App: "web", State: regionv1.MachineState_MACHINE_STATE_STARTED}
	if _, err := w.Daemon(deaf).Publish(t.Context(), &regionv1.PublishRequest{Machines: []*regionv1.Machine{machine}}); err != nil {
		t.Fatal(err)
	}
	w.untilListed("web", true)

	w.deafen(deaf, by, nodes[2])
	w.untilEvictionIsRefused(by, deaf)

	w.unplug(deaf)
	w.until("it is evicted", func(ctx context.Context) error { return w.evict(ctx, by, deaf) })
	w.untilListed("web", false)

	w.HealNetwork()
	w.deafen(deaf, by, nodes[2])
	w.untilRefused(deaf, true)
	if found, err := w.Lookup(t.Context(), w.Plan().Of(devfleet.Global)[0], "web"); err != nil || len(found.Regions) > 0 {
		t.Errorf("after the evicted gateway got its TCP back, the lookup of its app gives %+v, %v", found, err)
	}

	w.HealNetwork()
	w.untilRefused(deaf, false)
	w.untilListed("web", true)
}

func TestGlobalNodeWithoutUDPIsEvictedOnlyWhileUnreachable(t *testing.T) {
	t.Parallel()
	w := newWorldOf(t, devfleet.Spec{Regions: []fleet.Region{"iad"}, Workers: 1, Globals: 2, Routers: 1})
	by, deaf := w.Plan().Of(devfleet.Global)[0], w.Plan().Of(devfleet.Global)[1]
	w.deafen(deaf, by)
	w.untilEvictionIsRefused(by, deaf)

	w.unplug(deaf)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second) // as long as the command waits
	defer cancel()
	if err := w.evict(ctx, by, deaf); err != nil {
		t.Errorf("evict a node whose host drops all packets: %v", err)
	}
}
