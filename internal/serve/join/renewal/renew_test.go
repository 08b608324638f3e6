package renewal_test

import (
	"cmp"
	"context"
	"crypto/elliptic"
	"crypto/x509"
	"encoding/asn1"
	"fmt"
	"math/big"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/issuertest"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

func leafOf(h *issuertest.Host) *x509.Certificate {
	chain, _ := h.Source.Chain()
	return chain[0]
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestCertificatesAreRenewedAtAThirdOfTheirLifeWithANewKeyAndNotTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		var hosts []*issuertest.Host
		var first []*x509.Certificate
		for i := range 6 {
			h := f.Add("iad", fmt.Sprint("w", i))
			hosts, first = append(hosts, h), append(first, leafOf(h))
		}
		time.Sleep(16 * time.Minute) // a certificate begins five minutes before its issue, and lasts 65
		for i, h := range hosts {
			if !leafOf(h).Equal(first[i]) {
				t.Errorf("%s renewed before a third of its life", h.Name)
			}
		}
		time.Sleep(6 * time.Minute)
		moments := map[time.Time]bool{}
		for i, h := range hosts {
			if string(leafOf(h).RawSubjectPublicKeyInfo) == string(first[i].RawSubjectPublicKeyInfo) {
				t.Errorf("%s has its first key still", h.Name)
			}
			if got := must(identity.Load(h.Files)); got.Holder() != h.Source.Holder() ||
				got.NotAfter() != leafOf(h).NotAfter {
				t.Errorf("the files of %s have another certificate than the one in use", h.Name)
			}
			moments[leafOf(h).NotBefore] = true
		}
		if len(moments) < 3 {
			t.Errorf("six hosts renewed at %d moments", len(moments))
		}
	})
}

func TestAFleetRunsOnWithGlobalDownAndRenewsWhenItIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, 10*time.Minute)
		a, b := f.Add("iad", "a"), f.Add("iad", "b")
		f.StopGlobal()
		time.Sleep(9 * time.Minute)
		if err := a.Accepts(b.Source); err != nil {
			t.Error(err)
		}
		facts := a.Source.Facts("")
		if !strings.Contains(facts.GetRenewError(), issuertest.Address) ||
			facts.GetRenewsUnixMs() > time.Now().UnixMilli() {
			t.Errorf("the facts do not say that the renewal is overdue, and why: %v", facts)
		}
		f.StartGlobal()
		time.Sleep(2 * time.Minute)
		if err := a.Accepts(b.Source); err != nil || a.Source.Facts("").GetRenewError() != "" {
			t.Errorf("after the end of the first certificates: %v, %v", err, a.Source.Facts(""))
		}
	})
}

func TestAfterAllCertificatesHaveExpiredGlobalComesBackAndAHostJoinsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Minute)
		a := f.Add("iad", "a")
		holder := a.Source.Holder()
		a.Stop()
		f.StopGlobal()
		time.Sleep(10 * time.Minute)
		f.StartGlobal()
		time.Sleep(2 * time.Second)
		must(a.Join(f.Token(&issuerv1.CreateTokenRequest{Role: "region", Region: "iad"})))
		a.Start()
		if err := a.Accepts(f.Operator); err != nil || a.Source.Holder() != holder {
			t.Errorf("it is %v, was %v: %v", a.Source.Holder(), holder, err)
		}
	})
}

func TestAWrongClockAtTheIssuerCostsNoCertificateThatWorks(t *testing.T) {
	for _, skew := range []time.Duration{time.Hour, 400 * 24 * time.Hour, -4 * time.Minute, -5 * 24 * time.Hour} {
		t.Run(skew.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := issuertest.New(t, 10*time.Minute)
				a := f.Add("iad", "a")
				first := leafOf(a)
				f.Skew.Store(int64(skew))
				time.Sleep(4 * time.Minute)
				if !leafOf(a).Equal(first) || must(identity.Load(a.Files)).NotAfter() != first.NotAfter {
					t.Fatalf("it took a certificate from %v to %v", leafOf(a).NotBefore, leafOf(a).NotAfter)
				}
				if got := a.Source.Facts("").GetRenewError(); !strings.Contains(got, "clock") {
					t.Errorf("the reason is %q", got)
				}
				f.Skew.Store(0)
				time.Sleep(time.Minute)
				if leafOf(a).Equal(first) {
					t.Error("no renewal once the clock is right")
				}
			})
		})
	}
}

func TestAfterAClockWasAheadHereAndAtTheIssuerThePreviousCertificateComesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, 90*24*time.Hour)
		a := f.Add("iad", "a")
		key := must(identity.NewKey())
		order := identity.Order{ID: a.Source.ID(), Host: a.Source.Holder().Host,
			Key: must(identity.ParsePublicKey(key.Public)), TTL: 90 * 24 * time.Hour}
		if err := renewal.Replace(t.Context(), a.Source, key,
			must(f.Key.Issue(order, time.Now().Add(40*24*time.Hour)))); err != nil {
			t.Fatal(err)
		}
		time.Sleep(11 * time.Second)
		if err := a.Accepts(f.Operator); err != nil {
			t.Errorf("its certificate begins at %v: %v", leafOf(a).NotBefore, err)
		}
	})
}

// badIssuer has the issuing key, and spoils each order.
type badIssuer struct {
	issuerv1.UnimplementedIssuerServiceServer
	key   *identity.Issuer
	shown *x509.Certificate // in place of the key's; nil for none
	spoil func(*identity.Order)
	calls atomic.Int32
}

func (b *badIssuer) Renew(ctx context.Context, in *issuerv1.RenewRequest) (*issuerv1.RenewResponse, error) {
	b.calls.Add(1)
	h := must(identity.HolderOf(rpc.PeerCertificate(ctx)))
	order := identity.Order{ID: h.ID, Host: h.Host, Key: must(identity.ParsePublicKey(in.GetPublicKey())), TTL: time.Hour}
	b.spoil(&order)
	chain := must(b.key.Issue(order, time.Now()))
	return &issuerv1.RenewResponse{Certificate: identity.EncodeCerts(chain[0], cmp.Or(b.shown, chain[1]))}, nil
}

// twin returns a valid certificate with other bytes, made without any key: (r, n-s) is a signature too.
func twin(c *x509.Certificate) *x509.Certificate {
	var parts struct {
		Content, Algorithm asn1.RawValue
		Signature          asn1.BitString
	}
	var signature struct{ R, S *big.Int }
	must(asn1.Unmarshal(c.Raw, &parts))
	must(asn1.Unmarshal(parts.Signature.Bytes, &signature))
	signature.S.Sub(elliptic.P256().Params().N, signature.S)
	other := must(asn1.Marshal(signature))
	parts.Signature = asn1.BitString{Bytes: other, BitLength: 8 * len(other)}
	return must(x509.ParseCertificate(must(asn1.Marshal(parts))))
}

func TestACertificateThatIsWorseIsNotTakenAndRetriesAreBounded(t *testing.T) {
	for name, spoil := range map[string]func(*identity.Order){
		"shorter":           func(o *identity.Order) { o.TTL = time.Minute },
		"a twin key":        func(o *identity.Order) { o.TTL = time.Minute },
		"an earlier key":    func(*identity.Order) {},
		"another name":      func(o *identity.Order) { o.ID.Name = "b" },
		"another role":      func(o *identity.Order) { o.ID.Role = identity.Gateway },
		"another host":      func(o *identity.Order) { o.Host = strings.Repeat("0", 32) },
		"another key":       func(o *identity.Order) { o.Key = must(identity.ParsePublicKey(must(identity.NewKey()).Public)) },
		"another authority": func(*identity.Order) {},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := issuertest.New(t, 10*time.Minute)
				a := f.Add("iad", "a")
				first, bad := leafOf(a), &badIssuer{key: f.Key, spoil: spoil}
				switch name {
				case "another authority":
					bad.key = must(certtest.New(t, "acme").NewIssuer(time.Now()))
				case "an earlier key":
					bad.key = must(f.Authority.NewIssuer(time.Now().Add(-time.Second)))
				case "a twin key":
					bad.shown = twin(f.Key.Certificate())
				}
				f.Impersonate(bad)
				time.Sleep(time.Until(renewal.Due(first)) + time.Minute)
				if !leafOf(a).Equal(first) || must(identity.Load(a.Files)).NotAfter() != first.NotAfter {
					t.Error("it took the certificate")
				}
				if n := bad.calls.Load(); n < 3 || n > 30 { // the waits grow to between 2.7 and 22 s
					t.Errorf("%d attempts in a minute", n)
				}
			})
		})
	}
}

func TestTheAuthorityIsReplacedWithoutARefusedCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, 24*time.Hour)
		a, b := f.Add("iad", "a"), f.Add("iad", "b")
		old, next := f.Authority.Authority, certtest.New(t, "acme").Authority
		operator, stale := f.NewOperator(next, "you"), f.NewOperator(old, "them")
		held := a.Hold(stale)
		step := func(as *identity.Source, request *issuerv1.SetAuthorityRequest) {
			must(f.As(as).SetAuthority(t.Context(), request))
			for range 10 {
				time.Sleep(time.Second)
				if err := a.Accepts(b.Source); err != nil {
					t.Fatal(err)
				}
			}
		}
		step(f.Operator, &issuerv1.SetAuthorityRequest{Trust: f.Trust(2, old, old, next)})
		step(f.Operator, &issuerv1.SetAuthorityRequest{Issuer: must(must(next.NewIssuer(time.Now())).Encode()),
			TtlMs: time.Hour.Milliseconds()})
		if isClosed(held) {
			t.Error("a connection under the old authority ended too soon")
		}
		step(operator, &issuerv1.SetAuthorityRequest{Trust: f.Trust(3, next, next)})
		if facts := a.Source.Facts(""); facts.GetAuthority() != identity.Fingerprint(next.Certificate()) ||
			len(facts.GetAuthorities()) != 1 {
			t.Errorf("afterwards: %v", facts)
		}
		if !isClosed(held) || a.Accepts(operator) != nil {
			t.Errorf("the old operator's connection is closed: %v; the new operator: %v", isClosed(held),
				a.Accepts(operator))
		}
	})
}

func TestACertificateFollowsTheAddressOfItsProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, 24*time.Hour)
		a := f.Add("iad", "a")
		a.Stop()
		a.Addresses = &issuerv1.Addresses{Grpc: "203.0.113.9:7401", Gossip: "203.0.113.9:7400"}
		a.Start()
		time.Sleep(5 * time.Second)
		if err := leafOf(a).VerifyHostname("203.0.113.9"); err != nil {
			t.Error(err)
		}
	})
}
