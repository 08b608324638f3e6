// Package certtest issues real certificates for tests.
package certtest

import (
	"cmp"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// Authority is the certificate authority of a test's fleet. Its methods fail the test on an error.
type Authority struct {
	*identity.Authority
	t testing.TB
}

// New returns a new authority for a fleet.
func New(t testing.TB, fleet string) *Authority {
	t.Helper()
	ca, err := identity.NewAuthority(fleet, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return &Authority{ca, t}
}

// Files issues a certificate for an hour, and writes it into a new directory. An empty id.Fleet
// means the authority's.
func (a *Authority) Files(id identity.ID, hosts ...string) identity.Files {
	a.t.Helper()
	id.Fleet = cmp.Or(id.Fleet, a.Fleet())
	cert, key, err := a.Issue(id, hosts, time.Hour)
	a.check(err)
	dir := a.t.TempDir()
	files := identity.Files{
		Cert: filepath.Join(dir, "cert.pem"), Key: filepath.Join(dir, "key.pem"), CA: filepath.Join(dir, "ca.pem"),
	}
	for path, data := range map[string][]byte{files.Cert: cert, files.Key: key, files.CA: a.CertPEM()} {
		a.check(os.WriteFile(path, data, 0o600))
	}
	return files
}

// Source issues a certificate like Files, and loads it.
func (a *Authority) Source(id identity.ID, hosts ...string) *identity.Source {
	a.t.Helper()
	source, err := identity.Load(a.Files(id, hosts...))
	a.check(err)
	return source
}

// EdgeFiles is Files for an edge that has joined with a token.
func (a *Authority) EdgeFiles(name string, home identity.Home) identity.Files {
	a.t.Helper()
	id := identity.ID{Fleet: a.Fleet(), Role: identity.Client, Name: name}
	files := a.Files(id)
	issuer, err := a.NewIssuer(time.Now())
	a.check(err)
	key, err := identity.NewKey()
	a.check(err)
	order := identity.Order{ID: id, Host: identity.KeyFingerprint(key.Public), Key: key.PublicKey(), Home: home, TTL: time.Hour}
	chain, err := issuer.Issue(order, time.Now())
	a.check(err)
	a.check(files.Switch(key, chain))
	return files
}

func (a *Authority) check(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}
