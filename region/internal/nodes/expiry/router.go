package expiry

import (
	"context"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/peer"
)

// ReportContact applies a router's report, and passes it on to all peers: a firewall may keep routers
// from nodes that are not gateways.
func (t *Tracker) ReportContact(ctx context.Context, report *regionv1.ReportContactRequest) error {
	t.apply(report)
	question, err := proto.MarshalOptions{}.MarshalAppend([]byte{peer.ContactTag}, report)
	if err != nil {
		return fmt.Errorf("encode a router's report: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, peer.AskTimeout)
	defer cancel()
	var all sync.WaitGroup
	for _, node := range peer.Live(t.cfg.Mesh) {
		all.Go(func() { _, _ = t.cfg.Mesh.Ask(ctx, node, question) }) // the next report replaces a lost one
	}
	all.Wait()
	return nil
}

// AnswerContact answers a question with peer.ContactTag, which is a ReportContactRequest.
func (t *Tracker) AnswerContact(_ context.Context, _ record.Node, question []byte) ([]byte, error) {
	var report regionv1.ReportContactRequest
	if err := proto.Unmarshal(question, &report); err != nil {
		return nil, fmt.Errorf("decode a router's report: %w", err)
	}
	t.apply(&report)
	return nil, nil
}

func (t *Tracker) apply(report *regionv1.ReportContactRequest) {
	// A node that is ready ends the machines that it lacks, and their hosts may only be cut off.
	last := report.GetLast() || report.GetReplaced() && t.cfg.RunsAllApps()
	t.mu.Lock()
	if !report.GetCutOff() {
		t.core.Watched()
	}
	for _, name := range report.GetReached() {
		t.core.Reached(record.Node(name))
	}
	becameLast := last && !t.last
	t.last = t.last || last
	t.mu.Unlock()
	if becameLast {
		t.cfg.Logger.Warn("all other hosts of the region are gone or replaced: this node continues without them")
		t.cfg.OnLast()
	}
}

// stopTimeout limits the delay of a shutdown. A router that misses the report takes the host for vanished.
const stopTimeout = time.Second

// ReportStop tells the routers that this node has stopped.
func ReportStop(ctx context.Context, routers []string, dial func(address string) (*grpc.ClientConn, error)) {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	var all sync.WaitGroup
	for _, address := range routers {
		all.Go(func() {
			conn, err := dial(address)
			if err != nil {
				return
			}
			defer conn.Close()
			_, _ = routerv1.NewRouterServiceClient(conn).ReportStop(ctx, &routerv1.ReportStopRequest{})
		})
	}
	all.Wait()
}
