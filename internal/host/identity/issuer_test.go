package identity

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func value[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// issuing is an authority with its issuing key, and the files of one process.
type issuing struct {
	authority *Authority
	issuer    *Issuer
	files     Files
}

func newIssuing(t *testing.T) issuing {
	a, dir := value(NewAuthority("acme", time.Now())), t.TempDir()
	files := Files{Cert: filepath.Join(dir, "x.pem"), Key: filepath.Join(dir, "x.key"), CA: filepath.Join(dir, "ca.pem")}
	if err := os.WriteFile(files.CA, a.CertPEM(), 0o600); err != nil {
		t.Fatal(err)
	}
	return issuing{a, value(ParseIssuer(value(value(a.NewIssuer(time.Now())).Encode()))), files}
}

func (s issuing) issue(role Role, host string) (*Key, []*x509.Certificate) {
	key := value(NewKey())
	order := Order{
		ID: ID{Fleet: "acme", Role: role, Name: "x"}, Host: host, Key: value(ParsePublicKey(key.Public)), TTL: time.Hour,
	}
	return key, value(s.issuer.Issue(order, time.Now()))
}

var someHost = strings.Repeat("a", 32)

func TestAnIssuingKeyMakesNoOperatorAndNothingThatCannotBeRevoked(t *testing.T) {
	s := newIssuing(t)
	if err := s.files.Switch(s.issue(Router, someHost)); err != nil {
		t.Fatal(err)
	}
	peer := value(Load(s.files)).current.Load()
	refusal := func(chain []*x509.Certificate) error {
		_, err := peer.verifyPeer(chain, x509.ExtKeyUsageClientAuth, func(ID) error { return nil })
		return err
	}
	_, client := s.issue(Client, someHost)
	_, operator := s.issue(Operator, someHost)
	_, anonymous := s.issue(Client, "")
	if refusal(client) != nil || refusal(operator) == nil || refusal(anonymous) == nil {
		t.Errorf("client %v, operator %v, without a host key %v", refusal(client), refusal(operator), refusal(anonymous))
	}

	// The thief of the key makes an authority below it, which lacks the mark.
	below := value(NewAuthority("acme", time.Now()))
	below.cert = value(s.issuer.signer.certify(below.cert, &below.key.PublicKey))
	pem, _, err := below.Issue(ID{Fleet: "acme", Role: Operator, Name: "x"}, nil, time.Hour)
	if err != nil || refusal(append(value(ParseCerts("", string(pem))), below.cert, s.issuer.Certificate())) == nil {
		t.Errorf("an operator from below the issuing key is let in (%v)", err)
	}
}

func TestACrashBetweenKeyAndCertificateLeavesFilesThatWork(t *testing.T) {
	s := newIssuing(t)
	if err := s.files.Switch(s.issue(Router, someHost)); err != nil {
		t.Fatal(err)
	}
	first := value(os.ReadFile(s.files.Cert))
	for range 3 {
		if err := s.files.Switch(s.issue(Router, someHost)); err != nil {
			t.Fatal(err)
		}
		value(Load(s.files))
		if err := os.WriteFile(s.files.Cert, first, 0o600); err != nil { // as if only the key was written
			t.Fatal(err)
		}
		if _, err := Load(s.files); err != nil {
			t.Fatal(err)
		}
	}
	if n := strings.Count(string(value(os.ReadFile(s.files.Key))), "BEGIN"); n != 2 {
		t.Errorf("the file has %d keys", n)
	}
}

func TestAnAuthorityThatAllowsNoKeyBelowItSaysWhatToDo(t *testing.T) {
	a := value(NewAuthority("acme", time.Now()))
	a.cert.MaxPathLenZero = true
	if _, err := a.NewIssuer(time.Now()); err == nil || !strings.Contains(err.Error(), "tls init") {
		t.Error(err)
	}
}
