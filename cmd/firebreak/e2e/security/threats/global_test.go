//go:build integration

package threats

import (
	"bytes"
	"crypto/tls"
	"errors"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// foreignOperator returns an operator of the thief's CA. The stolen global node stores whatever that
// operator sends, and replicates it with its real keys.
func (f *fleet) foreignOperator() *identity.Source {
	files := f.foreign.Files(identity.ID{Fleet: "acme", Role: identity.Operator, Name: "mallory"})
	files.CA = f.stolen.files().CA
	return must(identity.Load(files))
}

func aGlobalNodeForgesNoRevocation(f *fleet) {
	victim := f.issue("operator", "alice")
	signedBy := func(signer *identity.Source) *issuerv1.RevokeRequest {
		return &issuerv1.RevokeRequest{Revocations: []*issuerv1.Signed{must(signed.Revoke(victim.Holder(), signer))}}
	}
	honest := issuerv1.NewIssuerServiceClient(f.dial(f.stolen.keys(), f.global))
	if _, err := honest.Revoke(f.t.Context(), signedBy(f.stolen.keys())); status.Code(err) != codes.InvalidArgument {
		f.t.Errorf("signed by the global node: %v", err)
	}
	mallory := f.foreignOperator()
	f.admits(f.stolen, mallory)
	must(issuerv1.NewIssuerServiceClient(f.dial(mallory, f.stolen)).Revoke(f.t.Context(), signedBy(mallory)))
	f.logs(f.global, "skipped an invalid row.*operator/alice")
	f.admits(f.global, victim)

	f.global.stop() // so the router follows the stolen node
	f.logs(f.router, "ignored an invalid update")
	f.admits(f.router, victim)
	f.start(f.global)
}

func aGlobalNodeAddsNoCAOrOperator(f *fleet) {
	mallory := f.foreignOperator()
	atHonest := f.token("--region ord")
	atStolen := atHonest
	atStolen.Globals = []string{f.stolen.address()}
	list := must(signed.Trust{Number: 1 << 63, Authorities: mallory.Authorities()}.Sign(f.foreign.Authority))
	stolen := issuerv1.NewIssuerServiceClient(f.dial(mallory, f.stolen))
	f.Operator.Observe(f.t, "", "token", "list", "--node", f.stolen.address()) // it serves
	must(stolen.SetAuthority(f.t.Context(), &issuerv1.SetAuthorityRequest{Trust: list}))
	f.logs(f.global, "skipped an invalid row.*not signed by a currently trusted CA")
	for _, p := range []*process{f.joinWith(atHonest, "o1"), f.joinWith(atStolen, "o2"), f.global, f.router} {
		if len(p.keys().Authorities()) != 1 || must(renewal.ReadLearned(p.files())).TrustNumber > 1 {
			f.t.Errorf("%s %s has taken the thief's list", p.role, p.Name)
		}
	}
	f.refuses(f.global, mallory)
	theIssuingKeyMakesNoOperator(f)

	// Its start is later than that of the next genuine key.
	forged := must(f.foreign.NewIssuer(time.Now().Add(4 * time.Minute)))
	key := must(forged.Encode())
	must(stolen.SetAuthority(f.t.Context(), &issuerv1.SetAuthorityRequest{Issuer: key, TtlMs: time.Hour.Milliseconds()}))
	if got := f.try("token create --role edge --node", f.stolen.address()); got.Code == 0 {
		f.t.Error("the operator got a token that names the thief's CA")
	}
	honest := issuerv1.NewIssuerServiceClient(f.dial(f.operator, f.global))
	harness.Await(f.t, "the honest node has the forged key", func() error {
		got, err := honest.GetAuthority(f.t.Context(), &issuerv1.GetAuthorityRequest{})
		if err == nil && !bytes.Equal(got.GetIssuerCertificate(), forged.Certificate().Raw) {
			err = errors.New("it has another")
		}
		return err
	})
	theOperatorRecovers(f)
}

func theIssuingKeyMakesNoOperator(f *fleet) {
	db := filepath.Join(f.stolen.config().Shared().Data, "_issuer", "issuer.db")
	stored := regexp.MustCompile(`-----BEGIN CERTIFICATE[ -~\n]*END PRIVATE KEY-----`).FindString(read(db+"-wal") + read(db))
	issuing := must(identity.ParseIssuer([]byte(stored)))
	own, key := f.stolen.keys().Chain()
	chain := must(issuing.Issue(identity.Order{
		ID:   identity.ID{Fleet: "acme", Role: identity.Operator, Name: "minted"},
		Host: f.stolen.keys().Holder().Host, Key: must(identity.ParsePublicKey(own[0].RawSubjectPublicKeyInfo)), TTL: time.Hour,
	}, time.Now()))
	minted := f.operator.Client(func(identity.ID) error { return nil })
	minted.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return &tls.Certificate{Certificate: [][]byte{chain[0].Raw, chain[1].Raw}, PrivateKey: key}, nil
	}
	for _, p := range []*process{f.global, f.router, f.iad} {
		if conn, err := tls.Dial("tcp", p.address(), minted); err == nil { // in TLS 1.3, the server decides later
			f.t.Cleanup(func() { _ = conn.Close() })
		}
		f.logs(p, "rejected a peer.*operator/minted.*signed by an issuing key")
	}
}

// The forged rows have replaced the stored ones. The commands need --force for the hosts that never started.
func theOperatorRecovers(f *fleet) {
	if got := f.try("token create --role edge --node", f.global.address()); !strings.Contains(got.Err, "firebreak authority use") {
		f.t.Errorf("the remedy is not printed: %v", got)
	}
	f.stolen.stop()
	f.changeAuthority("use --force", f.authority())
	f.token("--role edge")

	next := filepath.Join(f.Dir, "next")
	f.do("tls init --fleet acme --dir", next)
	f.changeAuthority("add", next, "--dir", f.authority())
	f.holds(f.router.files().CA, regexp.QuoteMeta(read(filepath.Join(next, "ca.pem"))))
	f.logs(f.global, `updated the list of trusted CAs" authorities=2`) // only then does it accept a list from the new CA
	f.changeAuthority("use --force", next)
	pinsOnlyNext := f.token("--region ord")
	pinsOnlyNext.Pins = pinsOnlyNext.Pins[:1]
	f.awaitShows(f.global, must(identity.LoadAuthority(next)))
	if got := f.joinWith(pinsOnlyNext, "o3").keys().Authorities(); len(got) != 2 {
		f.t.Errorf("a host that joins during a replacement trusts %d CAs, want both", len(got))
	}
}

// changeAuthority stores a change, and does not wait for the processes.
func (f *fleet) changeAuthority(line string, args ...string) {
	f.t.Helper()
	if got := f.try("authority "+line+" --wait 1ms", args...); got.Code != 0 && got.Code != exit.Partial {
		f.t.Fatalf("authority %s: %v", line, got)
	}
}

// awaitShows waits until a process shows callers a certificate from a CA.
func (f *fleet) awaitShows(p *process, ca *identity.Authority) {
	f.t.Helper()
	operator := must(identity.Load(f.operator.Files())) // its files now have that CA
	harness.Await(f.t, p.Name+" shows a certificate from the CA", func() error {
		conn, err := tls.Dial("tcp", p.address(), operator.Client(func(identity.ID) error { return nil }))
		if err != nil {
			return err
		}
		defer conn.Close()
		chain := conn.ConnectionState().PeerCertificates
		return chain[len(chain)-1].CheckSignatureFrom(ca.Certificate())
	})
}
