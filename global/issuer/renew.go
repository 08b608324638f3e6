package issuer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/home"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

var errNoKey = status.Error(codes.FailedPrecondition,
	"the fleet has no issuing key to sign host certificates with: run 'firebreak authority use DIR' to create one from the CA in DIR")

// Renew implements issuerv1.IssuerServiceServer. The certificate of the caller says all that is
// needed, so renewal goes on if this node cannot write, or has lost its list of members.
func (s *Issuer) Renew(ctx context.Context, in *issuerv1.RenewRequest) (*issuerv1.RenewResponse, error) {
	m, err := s.joinedCaller(ctx)
	if err != nil {
		return nil, err
	}
	id, _ := rpc.PeerID(ctx)
	certified := identity.HomeOf(m.presented)
	if !certified.Certified && in.GetHome() != "" { // the edge chooses once; only a token changes its home later
		certified = identity.Home{Certified: true, Region: in.GetHome()}
	}
	order := identity.Order{ID: id, Host: m.Host, Hosts: s.namesOf(m), Home: certified, ReadsTables: identity.ReadsTables(m.presented)}
	pem, expires, err := s.issue(order, in.GetPublicKey(), in.GetAddresses())
	if err != nil {
		return nil, err
	}
	s.record(ctx, m, in.GetAddresses(), expires)
	return &issuerv1.RenewResponse{Certificate: pem}, nil
}

// issue completes an order, and returns its certificate in PEM, and its end. The certificate has the
// IP addresses of at, and no DNS names but those of the order. Its error is a gRPC status.
func (s *Issuer) issue(o identity.Order, publicKey []byte, at *issuerv1.Addresses) ([]byte, time.Time, error) {
	key, err := identity.ParsePublicKey(publicKey)
	hosts, errHosts := hostsOf(o.ID, at)
	if err := errors.Join(err, errHosts, home.Check(o.Home.Region)); err != nil {
		return nil, time.Time{}, status.Error(codes.InvalidArgument, err.Error())
	}
	a := s.registry.currentAuthority()
	if a.key == nil {
		return nil, time.Time{}, errNoKey
	}
	if o.ID.Role != identity.Client || o.ID.IsReader() { // only an edge has a home
		o.Home = identity.Home{}
	}
	o.Hosts = append(slices.DeleteFunc(hosts, identity.IsDNSName), o.Hosts...)
	o.Key = key
	o.TTL = a.ttl
	chain, err := a.key.Issue(o, s.cfg.Now())
	if err != nil {
		return nil, time.Time{}, status.Error(codes.Internal, err.Error())
	}
	return identity.EncodeCerts(chain...), chain[0].NotAfter, nil
}

// hostsOf checks the addresses of a process, and returns their hosts.
func hostsOf(id identity.ID, at *issuerv1.Addresses) (hosts []string, err error) {
	switch gossips := id.Cluster() != ""; {
	case at.GetGrpc() == "" && id.Role != identity.Client:
		return nil, fmt.Errorf("the request has no gRPC address, which the role %v needs", id.Role)
	case at.GetGrpc() != "" && id.IsReader():
		return nil, errors.New("the request has an address, but a reader serves nothing")
	case at.GetGossip() == "" && gossips:
		return nil, fmt.Errorf("the request has no gossip address, which the role %v needs", id.Role)
	case at.GetGossip() != "" && !gossips:
		return nil, fmt.Errorf("the request has a gossip address, but the role %v does not gossip", id.Role)
	}
	for _, address := range []string{at.GetGrpc(), at.GetGossip()} {
		if address == "" {
			continue
		}
		if len(address) > renewal.MaxAddress {
			return nil, fmt.Errorf("an address of %d bytes is over the limit of %d", len(address), renewal.MaxAddress)
		}
		host, _, _ := net.SplitHostPort(address) // CheckDialable reports the error
		if err := cmp.Or(config.CheckDialable(address), identity.CheckHost(host)); err != nil {
			return nil, err
		}
		if host[0] == '*' {
			return nil, fmt.Errorf("address %q is a wildcard, which other hosts cannot connect to", address)
		}
		hosts = append(hosts, host)
	}
	return slices.Compact(hosts), nil
}

const recordWithin = 2 * time.Second

// record stores the addresses of a member and the end of its certificate, if they are news.
func (s *Issuer) record(ctx context.Context, m member, at *issuerv1.Addresses, expires time.Time) {
	info := s.describe(m, at, expires)
	if proto.Equal(info, m.info) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, recordWithin)
	defer cancel()
	if err := s.cfg.Put(ctx, newRow(kindMember, keyOf(m.Holder), info)); err != nil {
		s.cfg.Logger.Warn("cannot record a certificate in the fleet's member list", "peer", m.ID.String(), "err", err)
	}
}

// describe returns the row of a member with new addresses, and a certificate that ends at a time.
func (s *Issuer) describe(m member, at *issuerv1.Addresses, expires time.Time) *issuerv1.Member {
	return &issuerv1.Member{
		Identity: m.ID.String(), Host: m.Host, Token: m.info.GetToken(), DnsNames: s.namesOf(m),
		Addresses:     &issuerv1.Addresses{Grpc: at.GetGrpc(), Gossip: at.GetGossip()},
		JoinedUnixMs:  cmp.Or(m.info.GetJoinedUnixMs(), s.cfg.Now().UnixMilli()),
		ExpiresUnixMs: max(m.info.GetExpiresUnixMs(), expires.UnixMilli()),

		FormerAddresses: m.formerAddresses(at),
	}
}
