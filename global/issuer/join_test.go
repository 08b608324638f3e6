package issuer_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/issuertest"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func iad(f *issuertest.Fleet, uses uint32) token.Token {
	return f.Token(&issuerv1.CreateTokenRequest{Role: "region", Region: "iad", MaxUses: uses})
}

// wantRefusal fails the test unless a host is refused for a reason, with some words.
func wantRefusal(t *testing.T, h *issuertest.Host, with token.Token, why issuerv1.Refusal, words string) {
	t.Helper()
	_, err := h.Join(with)
	if refused, ok := errors.AsType[*renewal.RefusedError](err); !ok || refused.Refusal != why ||
		!strings.Contains(err.Error(), words) {
		t.Errorf("got %v, want %v with %q", err, why, words)
	}
	if _, err := os.Stat(h.Files.Cert); err == nil {
		t.Error("the host has a certificate")
	}
}

func TestFiftyHostsJoinAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		shared := iad(f, 50)
		answers := make([]*issuerv1.JoinResponse, 60)
		var group sync.WaitGroup
		for i := range answers {
			h := f.NewHost(fmt.Sprint("w", i))
			group.Go(func() { answers[i], _ = h.Join(shared) })
		}
		group.Wait()
		var joined, seedless int
		for _, a := range answers {
			if a.GetGeneration() == "1-0000000000000007" {
				joined++
			}
			if a != nil && len(a.GetDirections().GetSeeds()) == 0 {
				seedless++
			}
		}
		if joined != 50 || seedless != 1 {
			t.Errorf("%d of 60 joined with 50 uses; %d without seeds", joined, seedless)
		}
	})
}

func TestATokenSaysWhyItDoesNotWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		used, revoked, wrong := iad(f, 1), iad(f, 0), iad(f, 0)
		expired := f.Token(&issuerv1.CreateTokenRequest{Role: "router", TtlMs: 1000})
		named := f.Token(&issuerv1.CreateTokenRequest{Role: "router", Name: "r1"})
		wrong.Secret[0]++
		first := f.NewHost("a")
		must(first.Join(used))
		must(f.As(f.Operator).RevokeToken(t.Context(), &issuerv1.RevokeTokenRequest{Id: revoked.Secret.ID()}))
		time.Sleep(time.Second)
		wantRefusal(t, f.NewHost("b"), used, issuerv1.Refusal_REFUSAL_TOKEN_USED, "1 of 1")
		wantRefusal(t, f.NewHost("b"), revoked, issuerv1.Refusal_REFUSAL_TOKEN_REVOKED, "revoked")
		wantRefusal(t, f.NewHost("b"), expired, issuerv1.Refusal_REFUSAL_TOKEN_EXPIRED, "expired at 2000-01-01")
		wantRefusal(t, f.NewHost("b"), wrong, issuerv1.Refusal_REFUSAL_UNKNOWN_TOKEN, "token create")
		wantRefusal(t, f.NewHost("b"), named, issuerv1.Refusal_REFUSAL_INVALID, "r1")
		must(first.Join(used)) // its answer may have been lost
		var states []string
		for _, listed := range must(f.As(f.Operator).ListTokens(t.Context(), &issuerv1.ListTokensRequest{})).GetTokens() {
			if id := listed.GetId(); id == used.Secret.ID() && listed.GetUses() != 1 {
				t.Errorf("one host has used the token %d times", listed.GetUses())
			}
			states = append(states, listed.GetState())
		}
		if slices.Sort(states); strings.Join(states, " ") != "active active expired revoked used" {
			t.Errorf("states: %v", states)
		}
	})
}

func TestATokenOutlastsAnIssuingKeyAndNotAnAuthority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		old, next, early := f.Authority.Authority, certtest.New(t, "acme").Authority, iad(f, 0)
		must(f.As(f.Operator).SetAuthority(t.Context(), &issuerv1.SetAuthorityRequest{Trust: f.Trust(2, old, old, next)}))
		time.Sleep(time.Second)
		for from, want := range []issuerv1.Refusal{issuerv1.Refusal_REFUSAL_UNSPECIFIED,
			issuerv1.Refusal_REFUSAL_TOKEN_EXPIRED} {
			key := must([]*identity.Authority{old, next}[from].NewIssuer(time.Now()))
			must(f.As(f.Operator).SetAuthority(t.Context(),
				&issuerv1.SetAuthorityRequest{Issuer: must(key.Encode()), TtlMs: 60_000}))
			if got := f.Issuer.Join(t.Context(), request(t, early.Secret)); got.GetRefusal() != want {
				t.Errorf("got %v, want %v", got.GetReason(), want)
			}
		}
	})
}

func TestTheIssuerDecidesRoleAndRegionNotTheTextOfTheToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		edited := iad(f, 0)
		edited.Role, edited.Region = "global", ""
		h := f.NewHost("a")
		must(h.Join(edited))
		if id := must(identity.Load(h.Files)).ID(); id.Role != identity.Node || id.Region != "iad" {
			t.Errorf("it got %v", id)
		}
	})
}

func TestANameIsInUseUntilItsHostIsRevokedOrItsCertificateExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Minute)
		a, b := f.Add("iad", "a"), f.Add("iad", "b")
		shared := iad(f, 0)
		wantRefusal(t, f.NewHost("a"), shared, issuerv1.Refusal_REFUSAL_NAME_IN_USE,
			"firebreak token create --region iad --replace a")
		f.Add("fra", "a")
		b.Stop()
		time.Sleep(2 * time.Minute)
		wantRefusal(t, f.NewHost("a"), shared, issuerv1.Refusal_REFUSAL_NAME_IN_USE, a.Addresses.GetGrpc())
		must(f.NewHost("b").Join(shared))
		if _, err := b.Join(shared); err == nil {
			t.Error("the first b came back beside its successor")
		}
		before := a.Source.Holder()
		a.Stop()
		if err := f.Revoke(false, before); err != nil {
			t.Fatal(err)
		}
		must(a.Join(shared))
		if must(identity.Load(a.Files)).Holder() == before {
			t.Error("a revoked host came back with its old host key")
		}
	})
}

func TestARegionThatRunsGetsNoNewGenerationAfterGlobalHasLostItsList(t *testing.T) {
	f := issuertest.New(t, time.Hour)
	f.Add("iad", "a")
	f.Forgetful.Store(true)
	for region, refused := range map[string]bool{"iad": true, "fra": false} {
		_, err := f.As(f.Operator).CreateToken(t.Context(),
			&issuerv1.CreateTokenRequest{Role: "region", Region: region, TtlMs: 1000})
		if (err != nil) != refused {
			t.Errorf("%s: %v", region, err)
		}
	}
}

// request returns a valid request of a new host.
func request(t testing.TB, secret token.Secret) *issuerv1.JoinRequest {
	host, key := must(identity.NewHostKey(t.TempDir()+"/host")), must(identity.NewKey())
	return &issuerv1.JoinRequest{
		Secret: secret[:], Name: "a", Addresses: &issuerv1.Addresses{Grpc: "a.example:7401", Gossip: "[2001:db8::1]:7400"},
		PublicKey: key.Public, HostKey: host.PublicKey(), Signature: signed.Claim(host.PrivateKey, key.Public),
	}
}

func TestAnInvalidRequestUsesNoToken(t *testing.T) {
	f := issuertest.New(t, time.Hour)
	secret := iad(f, 1).Secret
	for name, spoil := range map[string]func(*issuerv1.JoinRequest){
		"name":               func(r *issuerv1.JoinRequest) { r.Name = "../operator/me" },
		"another's host key": func(r *issuerv1.JoinRequest) { r.HostKey = request(t, secret).GetHostKey() },
		"short host key":     func(r *issuerv1.JoinRequest) { r.HostKey = r.HostKey[:5] },
		"no addresses":       func(r *issuerv1.JoinRequest) { r.Addresses = nil },
		"wildcard":           func(r *issuerv1.JoinRequest) { r.Addresses.Grpc = "*.example:7401" },
		"unspecified":        func(r *issuerv1.JoinRequest) { r.Addresses.Gossip = "0.0.0.0:7400" },
		"long address":       func(r *issuerv1.JoinRequest) { r.Addresses.Grpc = strings.Repeat("a", 300) + ":1" },
	} {
		r := request(t, secret)
		spoil(r)
		if got := f.Issuer.Join(t.Context(), r); got.GetRefusal() != issuerv1.Refusal_REFUSAL_INVALID {
			t.Errorf("%s: %v", name, got)
		}
	}
	if got := f.Issuer.Join(t.Context(), request(t, secret)); len(got.GetCertificate()) == 0 {
		t.Errorf("afterwards: %v", got)
	}
}

// A stranger gets one answer, whatever else the request has. The holder of a token never gets more
// than its role.
func FuzzJoin(f *testing.F) {
	f.Add(must(proto.Marshal(request(f, token.Secret{}))), true)
	f.Add(must(proto.Marshal(request(f, token.Secret{}))), false)
	f.Add([]byte{}, true)
	f.Fuzz(func(t *testing.T, data []byte, hasSecret bool) {
		var r issuerv1.JoinRequest
		if proto.Unmarshal(data, &r) != nil {
			return
		}
		fleet := issuertest.New(t, time.Hour)
		secret := iad(fleet, 0).Secret
		if hasSecret {
			r.Secret = secret[:]
		}
		got := fleet.Issuer.Join(t.Context(), &r)
		must(proto.Marshal(got))
		if !hasSecret && !proto.Equal(got, fleet.Issuer.Join(t.Context(), &issuerv1.JoinRequest{})) {
			t.Errorf("a stranger is told %v", got)
		}
		if got.GetRefusal() == issuerv1.Refusal_REFUSAL_UNSPECIFIED {
			chain := must(identity.ParseCerts("", string(got.GetCertificate())))
			if id := must(identity.FromCertificate(chain[0])); id.Region != "iad" {
				t.Errorf("it got %v", id)
			}
		}
	})
}
