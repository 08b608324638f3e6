package issuer_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/issuertest"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

func TestOperatorsAreKnownByTheirCallsAndTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		alice := f.NewOperator(f.Authority.Authority, "alice")
		must(f.As(alice).ListOperators(t.Context(), &issuerv1.ListOperatorsRequest{}))
		carol := f.As(f.NewOperator(f.Authority.Authority, "carol"))
		must(carol.CreateToken(t.Context(), &issuerv1.CreateTokenRequest{Role: "edge", TtlMs: 1}))
		if err := f.Revoke(false, alice.Holder()); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, o := range must(f.As(f.Operator).ListOperators(t.Context(), &issuerv1.ListOperatorsRequest{})).GetOperators() {
			got = append(got, fmt.Sprintf("%s expires=%v revoked=%v", o.GetName(), o.GetExpiresUnixMs() > 0, o.GetRevoked()))
		}
		const want = "alice expires=true revoked=true, carol expires=false revoked=false, me expires=true revoked=false"
		if strings.Join(got, ", ") != want {
			t.Errorf("got %q, want %s", got, want)
		}
	})
}

func TestAMemberNamesTheCreatorsOfAllTokensThatItHasUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		carol := f.As(f.NewOperator(f.Authority.Authority, "carol"))
		made := must(carol.CreateToken(t.Context(), &issuerv1.CreateTokenRequest{Role: "region", Region: "iad", TtlMs: 1000, MaxUses: 1}))
		h := f.NewHost("a")
		must(h.Join(must(token.Parse(made.GetText()))))
		time.Sleep(time.Minute)
		must(h.Join(iad(f, 0)))
		stream := must(f.As(f.Operator).ListMembers(t.Context(), &issuerv1.ListMembersRequest{Name: "a"}))
		if got := must(stream.Recv()).GetMembers()[0].GetAdmittedBy(); strings.Join(got, " ") != "carol me" {
			t.Errorf("admitted by %q, want carol and me", got)
		}
	})
}
