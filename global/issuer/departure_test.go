package issuer_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/lab/issuertest"
	"github.com/firebreak-dev/firebreak/internal/serve/join/member"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

func TestADepartureLastsUntilAnotherHostTakesTheName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		revoke := func(h *issuertest.Host, request *issuerv1.RevokeRequest) {
			request.Revocations = []*issuerv1.Signed{must(signed.Revoke(h.Source.Holder(), f.Operator))}
			must(f.As(f.Operator).Revoke(t.Context(), request))
		}
		check := func(after, want string) {
			t.Helper()
			time.Sleep(time.Second)
			var names []string
			for _, m := range f.Issuer.Departures() {
				names = append(names, must(identity.Parse(m.GetIdentity())).Name)
			}
			if got := strings.Join(names, " "); got != want {
				t.Errorf("after %s: %q, want %q", after, got, want)
			}
		}

		router := f.Add("router", "r1")
		f.Add("router", "r2")
		edge := f.Add("edge", "e1")
		revoke(edge, &issuerv1.RevokeRequest{Leave: true, DryRun: true})
		revoke(edge, &issuerv1.RevokeRequest{})
		check("a revocation", "")
		revoke(edge, &issuerv1.RevokeRequest{Leave: true})
		check("an operator's leave", "e1")
		revoke(edge, &issuerv1.RevokeRequest{})
		check("a new signature, as for a new CA", "e1")

		own := must(signed.Resign(router.Source.ID(), must(member.OpenHostKey(router.Files))))
		// The global node may close the connection before it answers.
		_, _ = f.As(router.Source).Revoke(t.Context(), &issuerv1.RevokeRequest{Revocations: []*issuerv1.Signed{own}, Force: true})
		check("a host's own leave", "r1 e1")

		successor := f.Add("edge", "e1")
		check("a new host has joined", "r1")
		revoke(successor, &issuerv1.RevokeRequest{})
		check("the new host's revocation", "r1")
	})
}
