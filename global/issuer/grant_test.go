package issuer_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/global/issuer"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/issuertest"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

func wantNames(t *testing.T, h *issuertest.Host, want ...string) {
	t.Helper()
	if got := must(identity.ReadCerts(h.Files.Cert))[0].DNSNames; !slices.Equal(got, want) {
		t.Errorf("%s has the names %v, want %v", h.Name, got, want)
	}
}

func TestAnAdvertisedNameNeedsAGrantAndCausesNoLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, 24*time.Hour)
		h := f.NewHost("r1")
		h.Addresses.Grpc = "sql.test:7601"
		must(h.Join(f.Token(&issuerv1.CreateTokenRequest{Role: "router"})))
		wantNames(t, h)
		h.Start()
		time.Sleep(time.Minute)
		before := h.Source.NotAfter()
		time.Sleep(10 * time.Minute)
		wantNames(t, h)
		if !h.Source.NotAfter().Equal(before) {
			t.Error("it keeps renewing")
		}
		change := func(add, remove []string) {
			must(f.As(f.Operator).GrantNames(t.Context(), &issuerv1.GrantNamesRequest{
				Identity: h.Source.ID().String(), Host: h.Source.Holder().Host, Add: add, Remove: remove,
			}))
			time.Sleep(15 * time.Second)
		}
		change([]string{"SQL.test.", "*.a.test"}, nil)
		wantNames(t, h, "*.a.test", "sql.test")
		change(nil, []string{"sql.test", "*.a.test"})
		wantNames(t, h)
	})
}

// A host that init has set up has names without a grant, and so has any host once the global nodes were rebuilt.
func TestNamesWithoutAGrantOutlastAMoveAndAnExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, 10*time.Minute)
		h := f.NewHost("r1")
		must(h.Join(f.Token(&issuerv1.CreateTokenRequest{Role: "router", DnsNames: []string{"sql.test"}})))
		holder := must(identity.Load(h.Files)).Holder()
		for _, kind := range []string{"grant", "member"} {
			if err := f.Issuer.Apply(issuer.Row{Kind: kind, Key: holder.ID.String() + " " + holder.Host, Deleted: true}, ""); err != nil {
				t.Fatal(err)
			}
		}
		h.Addresses.Grpc = "203.0.113.9:7601"
		h.Start()
		time.Sleep(time.Minute)
		wantNames(t, h, "sql.test")
		if h.Source.LacksHost(h.Addresses.Grpc) != "" {
			t.Error("the certificate lacks the new address")
		}
		h.Stop()
		time.Sleep(11 * time.Minute)
		must(h.Join(f.Token(&issuerv1.CreateTokenRequest{Role: "router"})))
		wantNames(t, h, "sql.test")
	})
}

func TestOnlyDNSNamesAreGranted(t *testing.T) {
	f := issuertest.New(t, time.Hour)
	for _, names := range []string{"", "*", "192.0.2.1", "a.test:1", "a b", strings.Repeat("a", 254), "a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p,q"} {
		request := &issuerv1.CreateTokenRequest{Role: "router", TtlMs: 1, DnsNames: strings.Split(names, ",")}
		if _, err := f.As(f.Operator).CreateToken(t.Context(), request); status.Code(err) != codes.InvalidArgument {
			t.Errorf("%q: %v", names, err)
		}
	}
}
