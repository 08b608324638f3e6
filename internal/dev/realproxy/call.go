package realproxy

import (
	"context"
	"strings"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/resolver"
)

// Calls calls apps with grpc-go, through package resolver. Safe for concurrent use.
type Calls struct {
	catalog *catalog.Client

	mu    sync.Mutex
	conns map[fleet.App]*grpc.ClientConn
}

// NewCalls returns Calls that find their machines in a running catalog.
func NewCalls(c *catalog.Client) *Calls {
	return &Calls{catalog: c, conns: map[fleet.App]*grpc.ClientConn{}}
}

func (c *Calls) conn(app fleet.App) (*grpc.ClientConn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conns[app] == nil {
		conn, err := grpc.NewClient(resolver.Scheme+":///"+string(app),
			grpc.WithResolvers(resolver.New(c.catalog)), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
		if err != nil {
			return nil, err
		}
		c.conns[app] = conn
	}
	return c.conns[app], nil
}

// Call is a judge.Sender for gRPC.
func (c *Calls) Call(ctx context.Context, app fleet.App) (judge.Machine, error) {
	conn, err := c.conn(app)
	if err != nil {
		return judge.Machine{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	var header metadata.MD
	err = conn.Invoke(ctx, "/lab.Machine/Hello", &emptypb.Empty{}, &emptypb.Empty{}, grpc.Header(&header))
	if status.Code(err) == codes.NotFound {
		err = judge.ErrStopped
	}
	return judge.ParseMachine(strings.Join(header.Get(judge.AppHeader), ""), strings.Join(header.Get(judge.MachineHeader), "")), err
}

// Close closes the connections. No call may be open.
func (c *Calls) Close() {
	for _, conn := range c.conns {
		_ = conn.Close() // fails only if it is closed
	}
}
