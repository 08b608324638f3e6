package signed

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

var (
	operator = identity.ID{Fleet: "acme", Role: identity.Operator, Name: "me"}
	node     = identity.ID{Fleet: "acme", Role: identity.Node, Region: "iad", Name: "a"}
)

func TestOperatorsOfOtherAuthoritiesSignWithTheirKindsOfKey(t *testing.T) {
	_, edwards, _ := ed25519.GenerateKey(rand.Reader)
	for _, key := range []crypto.Signer{edwards, must(ecdsa.GenerateKey(elliptic.P384(), rand.Reader)),
		must(rsa.GenerateKey(rand.Reader, 2048))} {
		signature := must(sign(key, forRevocation, []byte("a")))
		if verify(key.Public(), forRevocation, []byte("a"), signature) != nil ||
			verify(key.Public(), forRevocation, []byte("b"), signature) == nil ||
			verify(key.Public(), forTrust, []byte("a"), signature) == nil {
			t.Errorf("%T: want the signature valid for its statement and purpose alone", key)
		}
	}
}

func TestARevocationOutlastsTheCertificateOfItsOperator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := certtest.New(t, "acme")
		s := must(Revoke(identity.Holder{ID: node}, ca.Source(operator)))
		time.Sleep(400 * 24 * time.Hour)
		if h, err := CheckRevocation(s, ca.Source(node)); err != nil || h.ID != node {
			t.Errorf("%v, %v", h, err)
		}
	})
}

// Whatever is changed in a statement, it says the same as before or is refused.
func FuzzStatements(f *testing.F) {
	ca := certtest.New(f, "acme")
	self, host := ca.Source(node), must(identity.NewHostKey(f.TempDir()+"/host"))
	f.Add(must(proto.Marshal(must(Revoke(identity.Holder{ID: node}, ca.Source(operator))))))
	f.Add(must(proto.Marshal(must(Resign(node, host)))))
	f.Add(must(proto.Marshal(must(Trust{7, self.Authorities()}.Sign(ca.Authority)))))
	f.Fuzz(func(t *testing.T, data []byte) {
		var s issuerv1.Signed
		if proto.Unmarshal(data, &s) != nil {
			return
		}
		if h, err := CheckRevocation(&s, self); err == nil && h.ID != node {
			t.Errorf("it revokes %v", h)
		}
		if trust, err := CheckTrust(&s, self.Authorities()); err == nil && trust.Number != 7 {
			t.Errorf("it trusts %v", trust)
		}
	})
}
