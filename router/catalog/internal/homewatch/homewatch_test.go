package homewatch

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// fakeNode sends one status on each stream.
type fakeNode struct {
	regionv1.UnimplementedRegionServiceServer
	ready    bool
	delay    time.Duration // before that status
	members  []*regionv1.Member
	unlisted bool // the watcher does not know its address at the start
	changes  int  // of the app web, which it sends after an empty list

	off     atomic.Bool // its host answers nothing
	refuses atomic.Bool // its host is up, but it has not started
	streams atomic.Int64
}

func (n *fakeNode) Watch(stream regionv1.RegionService_WatchServer) error {
	state := clusterv1.CoverageState_COVERAGE_STATE_STALE
	if n.ready {
		state = clusterv1.CoverageState_COVERAGE_STATE_LIVE
	}
	select {
	case <-time.After(n.delay):
	case <-stream.Context().Done():
	}
	n.streams.Add(1)
	defer n.streams.Add(-1)
	status := &regionv1.WatchStatus{Coverage: &clusterv1.Coverage{State: state}}
	err := stream.Send(&regionv1.WatchResponse{Event: &regionv1.WatchResponse_Status{Status: status}})
	if err == nil {
		err = stream.Send(&regionv1.WatchResponse{Interest: workersID, Event: &regionv1.WatchResponse_Synced{}})
	}
	for err == nil {
		var req *regionv1.WatchRequest
		req, err = stream.Recv()
		if req.GetAdd().GetApp() == "web" {
			err = n.sendChanges(stream, req.GetAdd().GetId())
		}
	}
	return err
}

func (n *fakeNode) sendChanges(stream regionv1.RegionService_WatchServer, interest uint64) error {
	err := stream.Send(&regionv1.WatchResponse{Interest: interest, Event: &regionv1.WatchResponse_Synced{Synced: &regionv1.WatchSynced{}}})
	for i := 0; i < n.changes && err == nil; i++ {
		gone := &regionv1.MachineGone{Worker: "w1", Id: fmt.Sprint("m", i)}
		err = stream.Send(&regionv1.WatchResponse{Interest: interest, Event: &regionv1.WatchResponse_Gone{Gone: gone}})
	}
	return err
}

func (n *fakeNode) Status(context.Context, *regionv1.StatusRequest) (*regionv1.StatusResponse, error) {
	return &regionv1.StatusResponse{Members: n.members}, nil
}

// serve returns a dialer for the node.
func (n *fakeNode) serve(t *testing.T) func(context.Context, string) (net.Conn, error) {
	listener := bufconn.Listen(1 << 16)
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		if n.off.Load() {
			<-stream.Context().Done()
			return stream.Context().Err()
		}
		return stream.SendMsg(&regionv1.WatchSynced{}) // an empty answer to the health check
	}))
	regionv1.RegisterRegionServiceServer(server, n)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return func(ctx context.Context, _ string) (net.Conn, error) {
		if n.off.Load() {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		if n.refuses.Load() {
			return nil, errors.New("refused")
		}
		return listener.DialContext(ctx)
	}
}

// watchNodes runs a watcher until the test ends.
func watchNodes(t *testing.T, nodes ...*fakeNode) {
	watchApps(t, nil, make(chan []core.NodeEvent, 1000), nodes...)
}

func watchApps(t *testing.T, apps []string, events chan<- []core.NodeEvent, nodes ...*fakeNode) {
	var addresses []string
	dialers := map[string]grpc.DialOption{}
	for i, n := range nodes {
		address := string(rune('a'+i)) + ":7401"
		if !n.unlisted {
			addresses = append(addresses, address)
		}
		dialers[address] = grpc.WithContextDialer(n.serve(t))
	}
	log := slog.New(slog.DiscardHandler)
	w := &Watcher{
		Book: OpenBook("", "iad", addresses, log), Logger: log,
		Apps: func() []string { return apps }, Events: events,
		Dial: func(address string, _ *tls.Config) (*grpc.ClientConn, error) {
			return grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()), dialers[address])
		},
	}
	var running sync.WaitGroup
	running.Go(func() { _ = w.Run(t.Context()) })
	t.Cleanup(running.Wait)
}

func wantWatched(t *testing.T, n *fakeNode, after time.Duration) {
	t.Helper()
	time.Sleep(after)
	synctest.Wait()
	if n.streams.Load() != 1 {
		t.Fatalf("after %v, the node has %d streams", after, n.streams.Load())
	}
}

func TestAnUnreadyNodeIsFoundSoonAfterAPowerCut(t *testing.T) {
	for outage := time.Second; outage < 12*time.Second; outage += 700 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			watched, dead, returning := &fakeNode{ready: true}, new(fakeNode), new(fakeNode)
			dead.off.Store(true)
			returning.refuses.Store(true)
			watchNodes(t, watched, dead, returning)
			wantWatched(t, watched, time.Second)
			watched.off.Store(true)
			time.Sleep(outage)
			returning.refuses.Store(false)
			time.Sleep(2500 * time.Millisecond)
			if watched.streams.Load() > 0 {
				t.Errorf("after an outage of %v, the dead node is still watched", outage)
			}
			wantWatched(t, returning, time.Minute)
		})
	}
}

func TestAnUnreadyNodeIsLeftForASlowReadyOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := &fakeNode{ready: true, delay: 2 * time.Second}
		watchNodes(t, new(fakeNode), new(fakeNode), slow)
		wantWatched(t, slow, 5*time.Second)
	})
}

func TestAStandbyIsFoundWhenAllKnownGatewaysAreGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gateway := &fakeNode{ready: true}
		for i := range 100 {
			gateway.members = append(gateway.members, &regionv1.Member{State: "dead", Gateway: fmt.Sprintf("gone%d:7401", i)})
		}
		gateway.members = append(gateway.members, &regionv1.Member{State: "alive", Connected: true, Address: "b:7400"})
		standby := &fakeNode{ready: true, unlisted: true}
		watchNodes(t, gateway, standby)
		wantWatched(t, gateway, time.Second)
		gateway.off.Store(true)
		wantWatched(t, standby, 3*time.Second)
	})
}

func TestRowsGatherUpToALimitWhileTheCatalogIsBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{ready: true, changes: rowsAhead + 100}
		events := make(chan []core.NodeEvent)
		watchApps(t, []string{"web"}, events, n)
		wantWatched(t, n, time.Second)
		fromStream := func() []core.NodeEvent { // the hosts come by a call of their own
			for {
				if batch := <-events; batch[0].Kind != core.NodeHosts {
					return batch
				}
			}
		}
		first := fromStream()
		synctest.Wait()
		all := append(first, fromStream()...)
		changes := slices.DeleteFunc(all, func(e core.NodeEvent) bool { return e.Kind != core.NodeChange })
		if len(first) != rowsAhead || len(changes) != n.changes {
			t.Fatalf("the catalog has got %d events at once, and %d changes in two goes", len(first), len(changes))
		}
		for i, e := range changes {
			if id := e.Rows[0].Gone.GetId(); id != fmt.Sprint("m", i) {
				t.Fatalf("change %d is of machine %s", i, id)
			}
		}
	})
}
