package clone

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const (
	connectWithin = 500 * time.Millisecond // an address that drops packets delays a start by this much
	answerWithin  = 5 * time.Second
	askEvery      = 3 * time.Second
	claimFor      = 3 * askEvery // below the time that the systemd units allow for a stop
)

// Watch returns an *Error once the original appears at the address that this running role has left. It
// returns nil when ctx ends, or there is nothing to watch.
func (r Role) Watch(ctx context.Context) error {
	for backoff.Wait(ctx, askEvery) == nil {
		former := r.read().watched() // 'join --moved' clears it
		if former == "" {
			break
		}
		if r.findOriginal(ctx, "", former) != "" {
			return r.MarkCopy("the original runs at " + former)
		}
	}
	return nil
}

// Claim shows the certificate of a node that its peers have refused at its address, for long enough that
// the Watch of a copy sees it. It serves no request.
func (r Role) Claim(ctx context.Context, source *identity.Source) error {
	address := r.read().Address
	if address == "" {
		return nil
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("claim the name: %w", err)
	}
	id := source.ID()
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(source.Server(identity.SameCluster(id.Fleet, id.Cluster())))),
		grpc.ConnectionTimeout(answerWithin))
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) }) // the next start claims the name again
	_ = backoff.Wait(ctx, claimFor)
	server.Stop()
	serving.Wait()
	return nil
}

// findOriginal returns the first of some addresses that the role has left, and at which another process
// has its host key. Otherwise it returns "".
func (r Role) findOriginal(ctx context.Context, newHost string, addresses ...string) string {
	data := r.File.Shared().Data
	for _, address := range addresses {
		if !r.hasLeft(address, newHost) {
			continue
		}
		ran := installation.InUse(data)
		theirs, err := r.startOf(ctx, address)
		if err != nil {
			continue
		}
		if !ran && !installation.InUse(data) {
			return address
		}
		// The old address may still lead to this host's own process. Asking twice rules out its restart.
		ours, errOurs := r.startOf(ctx, installation.OwnGRPC(r.File))
		again, errAgain := r.startOf(ctx, address)
		if errOurs == nil && errAgain == nil && again == theirs && ours != theirs {
			return address
		}
	}
	return ""
}

// startOf returns when the process at an address started, or zero for a Claim. It returns an error unless
// that process has the role's host key.
func (r Role) startOf(ctx context.Context, address string) (unixMS int64, _ error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	source, err := identity.Load(r.File.Shared().TLS.Files())
	if err != nil {
		return 0, err
	}
	raw, err := (&net.Dialer{Timeout: connectWithin}).DialContext(ctx, "tcp", address)
	if err != nil {
		return 0, err
	}
	secure := tls.Client(raw, source.Client(func(identity.ID) error { return nil })) // a refusal would fill the other's log
	defer secure.Close()
	if err := secure.HandshakeContext(ctx); err != nil {
		return 0, err
	}
	if h, err := identity.HolderOf(secure.ConnectionState().PeerCertificates[0]); err != nil || h != source.Holder() {
		return 0, errors.New("another host has the address")
	}
	conn, err := rpc.Over(secure)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	answer, err := r.askStatus(ctx, conn)
	if status.Code(err) == codes.Unimplemented { // a Claim has no service
		return 0, nil
	}
	return answer.GetFacts().GetStartedUnixMs(), err
}

func (r Role) askStatus(ctx context.Context, conn *grpc.ClientConn) (interface{ GetFacts() *clusterv1.Facts }, error) {
	switch r.File.(type) {
	case *config.Global:
		return globalv1.NewDirectoryServiceClient(conn).Status(ctx, &globalv1.StatusRequest{})
	case *config.Router:
		return routerv1.NewRouterServiceClient(conn).Status(ctx, &routerv1.StatusRequest{})
	}
	return regionv1.NewRegionServiceClient(conn).Status(ctx, &regionv1.StatusRequest{})
}
