package regionclient

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphealth"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphistory"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const (
	maxCountedApps     = 100_000 // in one region's answer
	maxHistoryGateways = 8       // of one region are asked
)

// AppCounts is the answer of one region.
type AppCounts map[fleet.App]apphealth.Count

// CountMachines asks the region for the machines of all its apps. The answer's Message is an
// AppCounts.
func (c *Client) CountMachines(ctx context.Context) Answer { return c.ask(ctx, c.readCounts) }

// readCounts is a request for the AppCounts of one gateway.
func (c *Client) readCounts(ctx context.Context, g Gateway) (_ Answer, err error) {
	defer c.RecoverPanic(&err)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sent := c.now().Time()
	stream, err := regionv1.NewRegionServiceClient(g.Conn).CountMachines(ctx, &regionv1.CountMachinesRequest{})
	if err != nil {
		return Answer{}, err
	}
	counts := AppCounts{}
	for {
		resp, err := stream.Recv()
		switch {
		case errors.Is(err, io.EOF):
			return Answer{}, status.Error(codes.DataLoss, "the region's answer is truncated")
		case err != nil:
			return Answer{}, err
		case len(counts)+len(resp.GetApps()) > maxCountedApps:
			return Answer{}, status.Errorf(codes.ResourceExhausted, "it has more than %d apps, which is the limit of this list", maxCountedApps)
		}
		for _, one := range resp.GetApps() {
			if app := fleet.App(one.GetApp()); app.Check() == nil {
				counts[app] = apphealth.FromProto(one.GetCount())
			}
		}
		if resp.GetCoverage() != nil {
			return Answer{Message: counts, Part: fromRegion(resp.GetCoverage(), sent)}, nil
		}
	}
}

// AppRecords asks all gateways, because each has its own gaps. It returns the coverage of the best
// answer. It bypasses ask, so that it takes no slot from lookups and never trips their circuit breaker;
// the rate limit of HTTP bounds it.
func (c *Client) AppRecords(ctx context.Context, req *regionv1.GetAppHistoryRequest) (records []apphistory.Record, best coverage.Part) {
	gateways, err := c.Gateways()
	if err != nil {
		return nil, failed(coverage.Unreachable, err.Error()).Part
	}
	gateways = gateways[:min(len(gateways), maxHistoryGateways)]
	answers := AskAll(gateways, func(g Gateway) Answer { return c.appRecord(ctx, g, req) })
	for i, a := range answers {
		if record, ok := a.Message.(apphistory.Record); ok {
			records = append(records, record)
		}
		if i == 0 || a.Part.State < best.State {
			best = a.Part
		}
	}
	return records, best
}

func (c *Client) appRecord(ctx context.Context, g Gateway, req *regionv1.GetAppHistoryRequest) Answer {
	asked := c.now().Time()
	resp, err := regionv1.NewRegionServiceClient(g.Conn).GetAppHistory(ctx, req, grpc.MaxCallRecvMsgSize(apphistory.MaxMessage))
	if err != nil {
		return c.classify(err)
	}
	record, err := apphistory.FromProto(resp)
	if err != nil {
		return c.classify(err)
	}
	return Answer{Part: fromRegion(resp.GetCoverage(), asked), Message: record}
}
