package worker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/grpc"
	grpcbackoff "google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const (
	nodeRetry = time.Second     // longest pause between two attempts to reach the node
	patience  = 3 * time.Second // for another daemon to finish stopping
	heartbeat = time.Second     // between two reports of a daemon that has promised them
)

// OtherDaemonError says that the worker already has a daemon.
type OtherDaemonError struct {
	Reason string // from the node; it names the other daemon
}

func (e *OtherDaemonError) Error() string { return e.Reason }

// node makes the daemon's calls to its region node.
type node struct{ regionv1.RegionServiceClient }

// dial returns a client that connects when it is first used, and reconnects.
func dial(cfg Config) (_ node, closeNode func(), err error) {
	if cfg.Node != nil {
		return node{cfg.Node}, func() {}, nil
	}
	retry := grpcbackoff.Config{BaseDelay: nodeRetry / 10, Multiplier: 1.6, Jitter: 0.2, MaxDelay: nodeRetry}
	conn, err := grpc.NewClient("passthrough:///localhost", append(rpc.UpgradeHint(cfg.Socket),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: retry, MinConnectTimeout: callTimeout}),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", cfg.Socket)
		}))...)
	if err != nil {
		return node{}, nil, fmt.Errorf("socket %s: %w", cfg.Socket, err)
	}
	return node{regionv1.NewRegionServiceClient(conn)}, func() { _ = conn.Close() }, nil
}

// listen passes the node's instructions to the loop, and reconnects, until ctx ends. It gives up
// only if another daemon had the worker first.
func (n node) listen(ctx context.Context, events chan<- event, cfg Config) error {
	pauses := backoff.New(backoff.Config{Max: nodeRetry}, rand.Uint64())
	request := &regionv1.InstructionsRequest{
		Client: fmt.Sprintf("%s, pid %d", filepath.Base(os.Args[0]), os.Getpid()), Exclusive: true, Heartbeat: cfg.verifies(),
	}
	for accepted, began := false, time.Now(); ; {
		stream, err := n.Instructions(ctx, request)
		for err == nil {
			var in *regionv1.InstructionsResponse
			if in, err = stream.Recv(); err == nil {
				accepted = true
				pauses.Reset()
				send(ctx, events, func(_ context.Context, l *loop) { l.instructed(in) })
			}
		}
		reason := status.Convert(err).Message()
		if status.Code(err) != codes.AlreadyExists {
			began, reason = time.Now(), "the node does not answer: "+reason
		} else if !accepted && time.Since(began) > patience {
			return &OtherDaemonError{reason}
		}
		if ctx.Err() == nil {
			send(ctx, events, func(_ context.Context, l *loop) { l.disconnected(errors.New(reason)) })
		}
		if backoff.Wait(ctx, pauses.Next()) != nil {
			return nil
		}
	}
}

// place returns the names of the worker, and the IP address that its node advertises.
func (n node) place(ctx context.Context) (place, error) {
	s, err := n.Status(ctx, &regionv1.StatusRequest{})
	if err != nil {
		return place{}, fmt.Errorf("ask the node for its name: %w", err)
	}
	at := place{region: s.GetRegion(), worker: s.GetNode(), generation: s.GetGeneration().GetNumber()}
	if a, err := netip.ParseAddrPort(s.GetGrpc()); err == nil && !a.Addr().IsUnspecified() {
		at.address = a.Addr().String()
	} else if a, err := netip.ParseAddrPort(s.GetFacts().GetGossip().GetAddress()); err == nil && !a.Addr().IsLoopback() {
		at.address = a.Addr().String() // the node advertises a DNS name, and has resolved it for its peers
	}
	return at, nil
}

// rows returns the machines that the node has of a worker.
func (n node) rows(ctx context.Context, worker string) (rows []*regionv1.Machine, err error) {
	// A write waits until the node has recovered its rows from its peers. A read does not.
	if _, err := n.Publish(ctx, &regionv1.PublishRequest{}); err != nil {
		return nil, fmt.Errorf("wait until the node accepts writes: %w", err)
	}
	stream, err := n.ListMachines(ctx, &regionv1.ListMachinesRequest{Worker: worker})
	for err == nil {
		var part *regionv1.ListMachinesResponse
		part, err = stream.Recv()
		rows = append(rows, part.GetMachines()...)
	}
	if !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read the node's machines: %w", err)
	}
	return rows, nil
}

// maxOriginRows is about how many machines of an app are searched for an origin.
const maxOriginRows = 1000

// originOf returns the origin that the machines of an app have in this region, or "".
func (n node) originOf(ctx context.Context, app string) (string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := n.ListMachines(ctx, &regionv1.ListMachinesRequest{App: app})
	for read := 0; err == nil && read < maxOriginRows; {
		var part *regionv1.ListMachinesResponse
		part, err = stream.Recv()
		for _, row := range part.GetMachines() {
			read++
			if origin := trait.Of(row.Metadata).Name; origin != "" && row.App == app && row.State != ended {
				return origin, nil
			}
		}
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("read the machines of app %s: %w", app, err)
	}
	return "", nil
}

// confirm answers the node's request for a full list: its rows have been compared with what runs.
func (n node) confirm(ctx context.Context) error {
	stream, err := n.Reconcile(ctx)
	if err == nil {
		options := &regionv1.ReconcileOptions{Confirm: true, Compared: true}
		_ = stream.Send(&regionv1.ReconcileRequest{Part: &regionv1.ReconcileRequest_Options{Options: options}})
		_, err = stream.CloseAndRecv() // it returns the error of Send too
	}
	if err != nil {
		return fmt.Errorf("confirm the machines: %w", err)
	}
	return nil
}
