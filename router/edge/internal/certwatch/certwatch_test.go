package certwatch

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/certdir"
)

const day = 24 * time.Hour

var (
	withACME    = backend.Proxy{HTTPS: ":443", ACME: "https://ca.test/"}
	withoutACME = backend.Proxy{HTTPS: ":443"}
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// issue returns a certificate with its key, as PEM. Its subject is "leaf", so that issuer makes it self-signed.
func issue(t *testing.T, issuer, host string, age, left time.Duration) []byte {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	x := &x509.Certificate{Subject: pkix.Name{CommonName: "leaf"}, DNSNames: []string{host}, NotBefore: time.Now().Add(-age), NotAfter: time.Now().Add(left)}
	der, err := x509.CreateCertificate(rand.Reader, x, &x509.Certificate{Subject: pkix.Name{CommonName: issuer}}, key.Public(), key)
	must(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, err)
	return append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})...)
}

// edge is a Watcher in iad. It runs in a bubble.
type edge struct {
	*Watcher
	t   *testing.T
	dir string

	mu        sync.Mutex
	routes    *route.Table
	notIssued []string
}

func start(t *testing.T, proxy backend.Proxy, routes ...route.Route) *edge {
	e := &edge{t: t, dir: t.TempDir(), routes: route.NewTable("iad", routes, nil)}
	dir := certdir.New(e.dir)
	e.Watcher = New(Config{
		Proxy: proxy, Home: "iad",
		Certificates: func() *certdir.Set { return dir.Read(time.Now()) },
		Routes: func() (table *route.Table) {
			e.locked(func() { table = e.routes })
			return table
		},
		NotIssued: func() (hosts []string) {
			e.locked(func() { hosts = e.notIssued })
			return hosts
		},
	})
	go func() { _ = e.Run(t.Context()) }()
	synctest.Wait()
	return e
}

func (e *edge) locked(do func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	do()
}

func (e *edge) install(name string, text []byte) {
	must(e.t, os.WriteFile(filepath.Join(e.dir, name), text, 0o600))
}

// warns checks the causes and hosts of the warnings after some time.
func (e *edge) warns(after time.Duration, want string) {
	e.t.Helper()
	time.Sleep(after)
	synctest.Wait()
	var got []string
	for _, w := range e.Result().Warnings {
		got = append(got, string(w.Cause)+" "+w.Args["hosts"])
	}
	if strings.Join(got, "; ") != want {
		e.t.Errorf("the warnings are %q, want %q", got, want)
	}
}

func in(region, host string) route.Route {
	return route.Route{Pattern: route.Pattern{Host: host}, App: "web", Region: region}
}

func TestARouteOutsideTheUsersCertificatesIsNamedAfterFiveMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		vacant := in("iad", "old.test")
		vacant.VacantSince = time.Now()
		e := start(t, withoutACME, in("fra", "a.test"), in("iad", "b.test"), in("iad", "shop.x.test"), in("iad", "dev.localhost"), vacant)
		e.warns(2*grace, "") // it serves plain HTTP on purpose
		e.install("x.pem", issue(t, "ca", "*.x.test", 0, 90*day))
		e.warns(grace-time.Second, "")
		e.warns(2*time.Second, "https-missing b.test and a.test")
		e.install("b.pem", issue(t, "ca", "b.test", 0, 90*day))
		e.warns(time.Second, "https-missing a.test")
	})
}

func TestAnEdgeWithoutHTTPSHasNoWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t, backend.Proxy{HTTP: ":80"}, in("iad", "a.test"))
		e.install("b.pem", issue(t, "ca", "b.test", 89*day, day))
		e.warns(2*grace, "")
	})
}

func TestWithACMEOnlyAWildcardIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t, withACME, in("iad", "a.test"), in("iad", "*.w.test"))
		e.warns(grace-time.Second, "")
		e.warns(2*time.Second, "https-missing *.w.test")
	})
}

func TestThousandsOfFailedOrdersAreOneWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t, withACME)
		e.locked(func() {
			for i := range 2000 {
				e.notIssued = append(e.notIssued, fmt.Sprintf("p%04d.test", i))
			}
		})
		synctest.Sleep(time.Second)
		r := e.Result()
		if len(r.Warnings) != 1 || len(r.Warnings[0].Args["hosts"]) > 200 || r.Counts[alarm.HTTPSNotIssued] != 2000 {
			t.Error(r)
		}
	})
}

func TestOnlyAnOverdueRenewalIsAWarning(t *testing.T) {
	for name, c := range map[string]struct {
		issuer    string
		age, left time.Duration
		warns     bool
	}{
		"15 of 90 days left":          {"ca", 75 * day, 15 * day, false},
		"13 of 90 days left":          {"ca", 77 * day, 13 * day, true},
		"a third of six days left":    {"ca", 4 * day, 2 * day, false},
		"a sixth of six days left":    {"ca", 5 * day, day, true},
		"self-signed for two days":    {"leaf", 0, 2 * day, true},
		"expired, which is an alarm":  {"ca", 90 * day, -day, false},
		"not valid yet, likewise one": {"leaf", -day, 2 * day, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := start(t, withoutACME, in("iad", "a.test"))
				e.install("a.pem", issue(t, c.issuer, "a.test", c.age, c.left))
				want := ""
				if c.warns {
					want = "https-expires a.test"
				}
				e.warns(time.Second, want)
				e.install("renewed.pem", issue(t, "ca", "a.test", 0, 90*day))
				e.warns(time.Second, "")
			})
		})
	}
}

func TestACertificateBecomesAWarningWhileNoFileChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t, withoutACME)
		for i := range 2 * maxFiles {
			e.install(fmt.Sprint(i, ".pem"), issue(t, "ca", fmt.Sprint("h", i, ".test"), 70*day, 14*day+time.Minute-time.Duration(i)*time.Second))
		}
		e.warns(time.Second, "")
		e.warns(time.Minute, "https-expires h9.test; https-expires h8.test; https-expires h7.test; https-expires h6.test; https-expires h5.test")
		if n := e.Result().Counts[alarm.HTTPSExpires]; n != 2*maxFiles {
			t.Errorf("the count is %d", n)
		}
	})
}
