package renewal_test

import (
	"context"
	"crypto/x509"
	"fmt"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/issuertest"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func list(addresses []string, _ <-chan struct{}) []string { return addresses }

func TestARevocationClosesConnectionsInBothDirectionsAndOutlastsARestartWithGlobalDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		a, b, thief := f.Add("iad", "a"), f.Add("iad", "b"), f.Add("iad", "c")
		thief.Stop() // it keeps its certificate, and follows nobody
		in, other := a.Hold(thief.Source), a.Hold(b.Source)
		router := f.Add("router", "r1")
		out := router.Hold(a.Source)
		if err := f.Revoke(true, thief.Source.Holder(), router.Source.Holder()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if !isClosed(in) || !isClosed(out) || isClosed(other) {
			t.Errorf("closed: from the revoked %v, to the revoked %v, of another %v", isClosed(in), isClosed(out),
				isClosed(other))
		}
		f.StopGlobal()
		a.Stop()
		a.Start()
		if a.Accepts(thief.Source) == nil || a.Accepts(router.Source) == nil || a.Accepts(b.Source) != nil {
			t.Errorf("after the restart: the revoked get %v and %v, another %v", a.Accepts(thief.Source),
				a.Accepts(router.Source), a.Accepts(b.Source))
		}
	})
}

func TestARevocationCoversEarlierCertificatesAndNotTheHostThatReplaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, 10*time.Minute)
		a, b := f.Add("iad", "a"), f.Add("iad", "b")
		stolen := must(identity.Load(b.Files)) // it does not run, so it keeps this certificate
		time.Sleep(4 * time.Minute)
		if err := a.Accepts(stolen); err != nil || stolen.NotAfter() == b.Source.NotAfter() {
			t.Fatalf("b has not renewed, or its first certificate is refused: %v", err)
		}
		if err := f.Revoke(false, b.Source.Holder()); err != nil {
			t.Fatal(err)
		}
		successor := f.Add("iad", "b")
		time.Sleep(time.Second)
		if a.Accepts(stolen) == nil || a.Accepts(b.Source) == nil || a.Accepts(successor.Source) != nil {
			t.Errorf("first %v, second %v, successor %v", a.Accepts(stolen), a.Accepts(b.Source),
				a.Accepts(successor.Source))
		}
	})
}

func TestAnOperatorIsRevokedByName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		a, gone := f.Add("iad", "a"), f.NewOperator(f.Authority.Authority, "gone")
		if err := f.Revoke(false, gone.Holder()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if _, err := f.As(gone).ListTokens(t.Context(), &issuerv1.ListTokensRequest{}); err == nil ||
			a.Accepts(gone) == nil || a.Accepts(f.Operator) != nil {
			t.Errorf("at global %v, at a node %v, another operator %v", err, a.Accepts(gone), a.Accepts(f.Operator))
		}
	})
}

func TestAddressesAreLearnedSavedAndDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		a := f.Add("iad", "a")
		_, changed := a.Agent.Globals()
		g2, r1, b := f.Add("global", "g2"), f.Add("router", "r1"), f.Add("iad", "b")
		f.Add("fra", "x")
		time.Sleep(time.Second)
		f.StopGlobal()
		a.Stop()
		a.Start()
		want := [][]string{{issuertest.Address, g2.Addresses.Grpc}, {r1.Addresses.Grpc},
			{a.Addresses.Gossip, b.Addresses.Gossip}}
		got := [][]string{list(a.Agent.Globals()), list(a.Agent.Routers()), list(a.Agent.Seeds())}
		if diff := cmp.Diff(want, got); diff != "" || !isClosed(changed) {
			t.Errorf("changed %v; after a restart with global down (-want +got):\n%s", isClosed(changed), diff)
		}
		f.StartGlobal()
		if err := f.Revoke(true, g2.Source.Holder(), r1.Source.Holder()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		if got := slices.Concat(list(a.Agent.Globals()), list(a.Agent.Routers())); !slices.Equal(got,
			[]string{issuertest.Address}) {
			t.Errorf("after the revocations: %v", got)
		}
	})
}

// liar sends its messages to each follower.
type liar struct {
	issuerv1.UnimplementedIssuerServiceServer
	messages []*issuerv1.FollowResponse
}

func (l liar) Follow(_ *issuerv1.FollowRequest, stream grpc.ServerStreamingServer[issuerv1.FollowResponse]) error {
	for _, m := range l.messages {
		if err := stream.Send(m); err != nil {
			return err
		}
	}
	<-stream.Context().Done()
	return nil
}

// stolenOperator returns an operator's certificate from the issuing key. No source loads it.
func stolenOperator(f *issuertest.Fleet) []*x509.Certificate {
	key := must(identity.ParsePublicKey(must(identity.NewKey()).Public))
	id := identity.ID{Fleet: "acme", Role: identity.Operator, Name: "thief"}
	return must(f.Key.Issue(identity.Order{ID: id, Host: f.Global.Source.Holder().Host, Key: key, TTL: time.Hour},
		time.Now()))
}

// The liar has all that a stolen global node has: its certificate and the issuing key.
func TestAHostileGlobalNodeCannotShutARegionDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, 24*time.Hour)
		a, b, gone, abroad := f.Add("iad", "a"), f.Add("iad", "b"), f.Add("iad", "gone"), f.Add("fra", "x")
		if err := f.Revoke(false, gone.Source.Holder()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		foreign := certtest.New(t, "acme").Authority
		var forged []*issuerv1.Signed
		for _, victim := range []identity.Holder{a.Source.Holder(), b.Source.Holder(), f.Operator.Holder()} {
			genuine := must(signed.Revoke(gone.Source.Holder(), f.Operator))
			byGlobal := must(signed.Revoke(victim, f.Global.Source))
			byHostKey := must(signed.Resign(victim.ID, must(renewal.OpenHostKey(f.Global.Files))))
			byHostKey.Statement = byGlobal.GetStatement()
			forged = append(forged, byGlobal, byHostKey, must(signed.Revoke(victim, f.NewOperator(foreign, "thief"))),
				&issuerv1.Signed{Statement: byGlobal.GetStatement(), Signature: genuine.GetSignature(),
					Certificates: genuine.GetCertificates()},
				&issuerv1.Signed{Statement: byGlobal.GetStatement(),
					Certificates: [][]byte{stolenOperator(f)[0].Raw, f.Key.Certificate().Raw}},
				&issuerv1.Signed{Statement: byGlobal.GetStatement()}, &issuerv1.Signed{Statement: []byte("\xff")}, nil)
		}
		var many []string
		for i := range 5000 {
			many = append(many, fmt.Sprintf("203.0.113.1:%d", i+1))
		}
		f.Impersonate(liar{messages: []*issuerv1.FollowResponse{
			{Revocations: append(forged, must(signed.Revoke(abroad.Source.Holder(), f.Operator)))},
			{Trust: f.Trust(9, foreign, foreign)},
			{Trust: f.Trust(9, foreign, foreign, f.Authority.Authority)},
			{Trust: f.Trust(9, f.Authority.Authority, foreign)}, // genuine, and too early for these hosts
			{Trust: &issuerv1.Signed{Statement: []byte("\xff")}, Issuer: "another"},
			{Directions: &issuerv1.Directions{Globals: many, Seeds: []string{"", "no address", "0.0.0.0:1"},
				Gone: []string{issuertest.Address}}},
			{},
		}})
		time.Sleep(time.Minute)
		a.Stop()
		a.Start()
		for _, pair := range [][2]*issuertest.Host{{a, b}, {b, a}} {
			if err := pair[0].Accepts(pair[1].Source); err != nil || pair[0].Accepts(f.Operator) != nil {
				t.Errorf("%s refuses its peer (%v) or the operator", pair[0].Name, err)
			}
		}
		if a.Accepts(gone.Source) == nil || a.Accepts(f.NewOperator(foreign, "thief")) == nil {
			t.Error("a revoked node or a foreign operator is let in")
		}
		learned := must(renewal.ReadLearned(a.Files))
		if globals := list(a.Agent.Globals()); !slices.Contains(globals, issuertest.Address) ||
			len(globals) > renewal.MaxAddresses+1 || len(learned.Revoked) != 1 {
			t.Errorf("global nodes %v, revoked %v", globals, learned.Revoked)
		}
	})
}

func TestAnEarlierListOfAuthoritiesIsNotTakenAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		a, own, retired := f.Add("iad", "a"), f.Authority.Authority, certtest.New(t, "acme").Authority
		both := &issuerv1.FollowResponse{Trust: f.Trust(2, own, own, retired)}
		f.Impersonate(liar{messages: []*issuerv1.FollowResponse{both, {Trust: f.Trust(3, own, own)}}})
		time.Sleep(10 * time.Second)
		a.Stop()
		f.Impersonate(liar{messages: []*issuerv1.FollowResponse{both}})
		a.Start()
		time.Sleep(10 * time.Second)
		if n, number := len(a.Source.Authorities()), must(renewal.ReadLearned(a.Files)).TrustNumber; n != 1 || number != 3 {
			t.Errorf("%d authorities, of list %d", n, number)
		}
	})
}

func TestAProcessWithADamagedFileLearnsItAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		a, b := f.Add("iad", "a"), f.Add("iad", "b")
		if err := f.Revoke(false, b.Source.Holder()); err != nil {
			t.Fatal(err)
		}
		a.Stop()
		if err := os.WriteFile(renewal.LearnedFile(a.Files), []byte(`{"globals": [`), 0o600); err != nil {
			t.Fatal(err)
		}
		a.Start()
		time.Sleep(time.Second)
		if learned, err := renewal.ReadLearned(a.Files); err != nil || len(learned.Revoked) != 1 {
			t.Errorf("%v, %v", learned, err)
		}
	})
}

func TestAnEdgeThatHasLostItsFileFindsTheGlobalNodesThroughARouter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		router, edge := f.Add("router", "r1"), f.Add("edge", "e1")
		router.Stop()
		edge.Stop()
		if err := os.Remove(renewal.LearnedFile(edge.Files)); err != nil {
			t.Fatal(err)
		}
		server, listener := rpc.NewServer(rpc.ServerConfig{Identity: router.Source}),
			must(f.Network.Listen(router.Addresses.Grpc))
		ofRouter := renewal.Open(renewal.Config{
			Identity: router.Source, Addresses: router.Addresses, Globals: []string{issuertest.Address}, Network: &f.Network,
		})
		issuerv1.RegisterFinderServiceServer(server, ofRouter.Finder())
		agent := renewal.Open(renewal.Config{
			Identity: edge.Source, Addresses: edge.Addresses, Routers: []string{router.Addresses.Grpc}, Network: &f.Network,
		})
		f.Go(ofRouter.Run, func(ctx context.Context) error { return rpc.Serve(ctx, server, listener) })
		f.Go(edge.Source.Run, agent.Run, func(ctx context.Context) error {
			agent.Find(ctx, renewal.Neighbours{Ask: func() []string { return list(agent.Routers()) }})
			return nil
		})
		time.Sleep(10 * time.Second)
		if got := must(renewal.ReadLearned(edge.Files)).Globals; !slices.Equal(got, []string{issuertest.Address}) {
			t.Errorf("it has learned %v", got)
		}
	})
}
