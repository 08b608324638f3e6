package revocation_test

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/revocation"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/issuertest"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// start runs the follower of a router with a certificate from the CA itself.
func start(f *issuertest.Fleet, dir string) (_ *identity.Source, stop func()) {
	self := f.Authority.Source(identity.ID{Fleet: "acme", Role: identity.Router, Name: "r1"})
	follower := revocation.Open(revocation.Config{Identity: self, Globals: []string{issuertest.Address}, Dir: dir, Network: &f.Network})
	return self, f.Go(func(ctx context.Context) error {
		follower.Run(ctx, nil)
		return nil
	})
}

func refuses(self, peer *identity.Source) (closed bool) {
	chain, _ := peer.Chain()
	self.Guard(chain, func() { closed = true })()
	return closed
}

func TestRevocationsArriveSoonAfterAnOutageAndOutlastARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, 24*time.Hour)
		bob := f.NewOperator(f.Authority.Authority, "bob")
		dir := t.TempDir()
		self, stop := start(f, dir)
		time.Sleep(time.Second)
		f.StopGlobal()
		time.Sleep(20 * time.Minute)
		f.StartGlobal()
		if err := f.Revoke(false, bob.Holder()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		if !refuses(self, bob) || refuses(self, f.Operator) {
			t.Error("want bob refused, and nobody else")
		}
		stop()
		f.StopGlobal()
		if self, _ = start(f, dir); !refuses(self, bob) {
			t.Error("bob is admitted after a restart")
		}
	})
}

// scripted sends its revocations, and counts the calls. Without any, it has no issuing key.
type scripted struct {
	issuerv1.UnimplementedIssuerServiceServer
	revocations []*issuerv1.Signed
	calls       atomic.Int32
}

func (s *scripted) FollowRevocations(_ *issuerv1.FollowRevocationsRequest, stream grpc.ServerStreamingServer[issuerv1.FollowRevocationsResponse]) error {
	s.calls.Add(1)
	if s.revocations == nil {
		return status.Error(codes.FailedPrecondition, "no issuing key")
	}
	return stream.Send(&issuerv1.FollowRevocationsResponse{Revocations: s.revocations})
}

func TestOnlyARevocationWithAValidSignatureCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		bob := f.NewOperator(f.Authority.Authority, "bob")
		forged, errForged := signed.Revoke(f.Operator.Holder(), f.Global.Source)
		genuine, err := signed.Revoke(bob.Holder(), f.Operator)
		if err := errors.Join(err, errForged); err != nil {
			t.Fatal(err)
		}
		f.Impersonate(&scripted{revocations: []*issuerv1.Signed{forged, genuine}})
		self, _ := start(f, "")
		time.Sleep(time.Second)
		if !refuses(self, bob) || refuses(self, f.Operator) {
			t.Error("want bob refused, and nobody else")
		}
	})
}

func TestAFleetWithoutAnIssuerIsAskedSeldomAndLeavesNoFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, 24*time.Hour)
		global := &scripted{}
		f.Impersonate(global)
		dir := t.TempDir()
		_, stop := start(f, dir)
		time.Sleep(time.Hour)
		stop()
		if files, _ := os.ReadDir(dir); len(files) > 0 || global.calls.Load() > 80 {
			t.Errorf("files %v, %d calls in an hour", files, global.calls.Load())
		}
	})
}
