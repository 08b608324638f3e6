// Package issuertest runs a real issuer and real agents over a network in memory, with real TLS and
// files. Inside a synctest bubble, hours of renewals take a moment.
package issuertest

import (
	"context"
	"crypto/x509"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/global/issuer"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/joinendpoint"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// Address is that of the global node.
const Address = "192.0.2.1:7501"

// Fleet is one global node of the fleet acme, and an operator. Its methods fail the test on an error.
type Fleet struct {
	Network   Network
	Authority *certtest.Authority
	Key       *identity.Issuer
	Operator  *identity.Source
	Global    *Host
	Issuer    *issuer.Issuer
	Skew      atomic.Int64 // of the issuer's clock, as a time.Duration
	Unready   atomic.Bool  // the global node does not serve
	Forgetful atomic.Bool  // the global node knows no region
	Gateways  sync.Map     // []string by region: what the region has reported

	// StopGlobal stops the global node's listener, its issuer and its agent.
	StopGlobal func()

	t       testing.TB
	written atomic.Int64
	hosts   atomic.Int32
}

// New starts a fleet whose certificates are valid for ttl.
func New(t testing.TB, ttl time.Duration) *Fleet {
	t.Helper()
	f := &Fleet{t: t, Authority: certtest.New(t, "acme")}
	f.Operator = f.NewOperator(f.Authority.Authority, "me")
	var err error
	f.Key, err = f.Authority.NewIssuer(time.Now())
	f.check(err)
	f.Global = &Host{fleet: f, Files: f.files(), Addresses: &issuerv1.Addresses{Grpc: Address, Gossip: "192.0.2.1:7500"}}
	f.certify(f.Global, identity.ID{Fleet: "acme", Role: identity.Global, Name: "g1"}, ttl)
	f.StartGlobal()
	key, err := f.Key.Encode()
	f.check(err)
	_, err = f.As(f.Operator).SetAuthority(t.Context(), &issuerv1.SetAuthorityRequest{
		Trust: f.Trust(1, f.Authority.Authority, f.Authority.Authority), Issuer: key, TtlMs: ttl.Milliseconds(),
	})
	f.check(err)
	return f
}

func (f *Fleet) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *Fleet) files() identity.Files {
	dir := f.t.TempDir()
	return identity.Files{
		Cert: filepath.Join(dir, "x.pem"), Key: filepath.Join(dir, "x.key"), CA: filepath.Join(dir, "ca.pem"),
	}
}

// certify gives a host its first certificate without a token.
func (f *Fleet) certify(h *Host, id identity.ID, ttl time.Duration) {
	host, err := renewal.OpenHostKey(h.Files)
	f.check(err)
	key, err := identity.NewKey()
	f.check(err)
	order := identity.Order{
		ID: id, Host: identity.HostOf(host.PublicKey()), Key: key.PublicKey(), Hosts: []string{"192.0.2.1"}, TTL: ttl,
	}
	chain, err := f.Key.Issue(order, time.Now())
	f.check(err)
	f.check(renewal.Install(h.Files, key,
		&issuerv1.JoinResponse{Certificate: identity.EncodeCerts(chain...), Authorities: f.Authority.CertPEM()}))
}

// NewOperator returns an operator with a certificate from an authority, who also trusts the fleet's first.
func (f *Fleet) NewOperator(from *identity.Authority, name string) *identity.Source {
	f.t.Helper()
	cert, key, err := from.Issue(identity.ID{Fleet: "acme", Role: identity.Operator, Name: name}, nil, 365*24*time.Hour)
	f.check(err)
	dir := f.t.TempDir()
	f.check(identity.ReplaceFile(filepath.Join(dir, identity.AuthorityCert), f.Authority.CertPEM(), 0o644))
	files, err := from.Install(dir, name, cert, key)
	f.check(err)
	source, err := identity.Load(files)
	f.check(err)
	return source
}

// Trust returns a list of authorities that by has signed.
func (f *Fleet) Trust(number uint64, by *identity.Authority, list ...*identity.Authority) *issuerv1.Signed {
	f.t.Helper()
	var certs []*x509.Certificate
	for _, a := range list {
		certs = append(certs, a.Certificate())
	}
	s, err := signed.Trust{Number: number, Authorities: certs}.Sign(by)
	f.check(err)
	return s
}

// Go runs functions until stop is called, or the test ends. stop waits for them.
func (f *Fleet) Go(runs ...func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var group sync.WaitGroup
	for _, run := range runs {
		group.Go(func() {
			if err := run(ctx); err != nil {
				f.t.Error(err)
			}
		})
	}
	stop = func() { cancel(); group.Wait() }
	f.t.Cleanup(stop)
	return stop
}

// StartGlobal starts the global node, with the rows that it had.
func (f *Fleet) StartGlobal() {
	if f.Issuer == nil {
		var err error
		f.Global.Source, err = identity.Load(f.Global.Files)
		f.check(err)
		f.Issuer = issuer.New(issuer.Config{
			Identity: f.Global.Source, Directory: directory{f}, Put: f.put, Ready: f.ready,
			Now: func() time.Time { return time.Now().Add(time.Duration(f.Skew.Load())) },
		})
	}
	agent := renewal.Open(renewal.Config{
		Identity: f.Global.Source, Addresses: f.Global.Addresses, Globals: []string{Address}, Network: &f.Network,
	})
	f.StopGlobal = f.Go(f.Global.Source.Run, agent.Run, f.Issuer.Run,
		f.server(Address, f.Global.Source, joinendpoint.NewServer(f.Issuer.Join, nil), f.Issuer))
}

func (f *Fleet) ready() error {
	if f.Unready.Load() {
		return status.Error(codes.Unavailable, "not serving")
	}
	return nil
}

func (f *Fleet) put(_ context.Context, rows ...issuer.Row) error {
	for _, row := range rows {
		row.Written = time.Now().UnixMilli()
		if err := f.Issuer.Apply(row, fmt.Sprintf("%020d", f.written.Add(1))); err != nil {
			return err
		}
	}
	return nil
}

// Impersonate stops the global node, and serves another service with its certificate and address.
func (f *Fleet) Impersonate(service issuerv1.IssuerServiceServer) {
	f.StopGlobal()
	f.StopGlobal = f.Go(f.server(Address, f.Global.Source, nil, service))
}

// server listens, and returns the function that serves. joinEndpoint and service may be nil.
func (f *Fleet) server(
	address string, self *identity.Source, joinEndpoint rpc.JoinEndpoint, service issuerv1.IssuerServiceServer) func(context.Context,
) error {
	server := rpc.NewServer(rpc.ServerConfig{Identity: self, JoinEndpoint: joinEndpoint})
	if service != nil {
		issuerv1.RegisterIssuerServiceServer(server, service)
	}
	listener, err := f.Network.Listen(address)
	f.check(err)
	return func(ctx context.Context) error { return rpc.Serve(ctx, server, listener) }
}

// Dial returns a connection that the end of the test closes.
func (f *Fleet) Dial(as *identity.Source, address string) *grpc.ClientConn {
	f.t.Helper()
	conn, err := rpc.DialVia(&f.Network, address, as, func(identity.ID) error { return nil })
	f.check(err)
	f.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// As returns a client of the global node.
func (f *Fleet) As(caller *identity.Source) issuerv1.IssuerServiceClient {
	return issuerv1.NewIssuerServiceClient(f.Dial(caller, Address))
}

// Token creates a token. Without a life, it lasts for a year.
func (f *Fleet) Token(request *issuerv1.CreateTokenRequest) token.Token {
	f.t.Helper()
	if request.GetTtlMs() == 0 {
		request.TtlMs = (365 * 24 * time.Hour).Milliseconds()
	}
	response, err := f.As(f.Operator).CreateToken(f.t.Context(), request)
	f.check(err)
	t, err := token.Parse(response.GetText())
	f.check(err)
	return t
}

// Revoke revokes holders as the operator.
func (f *Fleet) Revoke(force bool, holders ...identity.Holder) error {
	request := &issuerv1.RevokeRequest{Force: force}
	for _, h := range holders {
		s, err := signed.Revoke(h, f.Operator)
		f.check(err)
		request.Revocations = append(request.Revocations, s)
	}
	_, err := f.As(f.Operator).Revoke(f.t.Context(), request)
	return err
}

// directory implements issuer.Directory.
type directory struct{ f *Fleet }

func (directory) Globals() ([]issuer.Process, []string) {
	return []issuer.Process{{Name: "g1", GRPC: Address, Gossip: "192.0.2.1:7500"}}, nil
}

func (directory) Routers() []issuer.Process { return nil }

func (directory) AddRegion(context.Context, string) error { return nil }

func (d directory) Region(name string) issuer.Region {
	if d.f.Forgetful.Load() {
		return issuer.Region{}
	}
	out := issuer.Region{Generation: appreport.Generation{Number: 1, Bits: 7}, Listed: true}
	stored, _ := d.f.Gateways.Load(name)
	names, _ := stored.([]string)
	for _, name := range names {
		out.Gateways = append(out.Gateways, issuer.Process{Name: name})
	}
	return out
}
