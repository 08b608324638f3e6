package issuertest

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// Host is a process with an agent, and a gRPC server that answers only health checks.
type Host struct {
	Name      string
	Home      string // in the file of an edge
	Files     identity.Files
	Addresses *issuerv1.Addresses

	// Set by Start.
	Source *identity.Source
	Agent  *renewal.Agent
	Stop   func()

	fleet *Fleet
}

// NewHost returns a host with an address of its own that has not joined.
func (f *Fleet) NewHost(name string) *Host {
	ip := fmt.Sprintf("198.51.100.%d", f.hosts.Add(1))
	return &Host{fleet: f, Name: name, Files: f.files(),
		Addresses: &issuerv1.Addresses{Grpc: ip + ":7401", Gossip: ip + ":7400"}}
}

// Join joins with a token, and gives up after a minute.
func (h *Host) Join(t token.Token) (*issuerv1.JoinResponse, error) {
	if t.Identity(h.Name).Cluster() == "" {
		h.Addresses.Gossip = ""
	}
	ctx, cancel := context.WithTimeout(h.fleet.t.Context(), time.Minute)
	defer cancel()
	return renewal.Join(ctx, renewal.Request{
		Token: t, Name: h.Name, Home: h.Home, Addresses: h.Addresses, Files: h.Files, Network: &h.fleet.Network,
	})
}

// Start reads the host's files and runs it.
func (h *Host) Start() {
	f := h.fleet
	f.t.Helper()
	var err error
	h.Source, err = identity.Load(h.Files)
	f.check(err)
	h.Agent = renewal.Open(renewal.Config{
		Identity: h.Source, Addresses: h.Addresses, Home: h.Home, Globals: []string{Address}, Network: &f.Network,
	})
	h.Stop = f.Go(h.Source.Run, h.Agent.Run, f.server(h.Addresses.GetGrpc(), h.Source, nil, nil))
}

// Add lets a new host join and starts it. place is a region, or else "router", "global" or "edge".
func (f *Fleet) Add(place, name string) *Host {
	f.t.Helper()
	request := &issuerv1.CreateTokenRequest{Role: "region", Region: place}
	if place == "router" || place == "global" || place == "edge" {
		request = &issuerv1.CreateTokenRequest{Role: place}
	}
	h := f.NewHost(name)
	_, err := h.Join(f.Token(request))
	f.check(err)
	h.Start()
	return h
}

// Accepts returns an error unless a caller can open a connection to h and make a call.
func (h *Host) Accepts(caller *identity.Source) error {
	conn := h.fleet.Dial(caller, h.Addresses.GetGrpc())
	defer conn.Close()
	_, err := grpc_health_v1.NewHealthClient(conn).Check(h.fleet.t.Context(), &grpc_health_v1.HealthCheckRequest{})
	return err
}

// Hold opens a stream from a caller to h. The result is closed when the stream breaks.
func (h *Host) Hold(caller *identity.Source) <-chan struct{} {
	f := h.fleet
	f.t.Helper()
	client := grpc_health_v1.NewHealthClient(f.Dial(caller, h.Addresses.GetGrpc()))
	stream, err := client.Watch(f.t.Context(), &grpc_health_v1.HealthCheckRequest{})
	f.check(err)
	_, err = stream.Recv()
	f.check(err)
	broken := make(chan struct{})
	go func() {
		defer close(broken)
		_, _ = stream.Recv() // the state never changes
	}()
	return broken
}
