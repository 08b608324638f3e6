package proxy

import (
	"context"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/worker"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/resolver"
)

// Calls calls apps with grpc-go, through package resolver. Not safe for concurrent use.
type Calls struct {
	catalog *catalog.Client
	conns   map[fleet.App]*grpc.ClientConn
}

// NewCalls returns Calls that find their machines in a running catalog.
func NewCalls(c *catalog.Client) *Calls { return &Calls{c, map[fleet.App]*grpc.ClientConn{}} }

// Call is Request for gRPC.
func (c *Calls) Call(ctx context.Context, app fleet.App) (machine string, err error) {
	if c.conns[app] == nil {
		conn, err := grpc.NewClient(resolver.Scheme+":///"+string(app),
			grpc.WithResolvers(resolver.New(c.catalog)), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
		if err != nil {
			return "", err
		}
		c.conns[app] = conn
	}
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	var header metadata.MD
	err = c.conns[app].Invoke(ctx, "/lab.Machine/Hello", &emptypb.Empty{}, &emptypb.Empty{}, grpc.Header(&header))
	if status.Code(err) == codes.NotFound {
		err = ErrStopped
	}
	return strings.Join(header.Get(worker.MachineHeader), ""), err
}

// Close closes the connections.
func (c *Calls) Close() {
	for _, conn := range c.conns {
		_ = conn.Close() // fails only if it is closed
	}
}
