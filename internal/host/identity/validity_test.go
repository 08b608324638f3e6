package identity

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"log/slog"
	"math/big"
	"net/url"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

func alarms(s *Source) []string { return alarm.OfCertificate(s.Facts(""), time.Now()) }

func TestTheLogGivesARemedyForAnExpiredCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAuthority(t, "acme")
		cert, key := issue(t, a, nodeID, time.Hour)
		f := write(t, a, cert, key)
		time.Sleep(2 * time.Hour)
		for want, cfg := range map[string]Config{
			"renew the certificate in " + f.Cert: {Files: f},
			"firebreak tls renew --help":         {Files: f, Explain: alarm.OfCertificate},
		} {
			var log journal
			cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
			if _, err := Open(cfg); err != nil || !strings.Contains(log.String(), want) {
				t.Errorf("%v, want %q in the log:\n%s", err, want, log.String())
			}
		}
	})
}

func TestTheEndOfACertificateIsToldTwoWeeksAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAuthority(t, "acme")
		cert, key := issue(t, a, nodeID, 90*24*time.Hour)
		f := write(t, a, cert, key)
		var log journal
		s := polling(t, f, &log, time.Hour)
		time.Sleep(75 * 24 * time.Hour)
		if got := alarms(s); len(got) > 0 {
			t.Errorf("15 days before: %q", got)
		}
		after := func(d time.Duration, finding, line string) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			got := alarms(s)
			if len(got) != 1 || !strings.Contains(got[0], finding) || !strings.Contains(got[0], "firebreak tls renew --help") {
				t.Errorf("alarms %q, want %q and the command", got, finding)
			}
			if n := strings.Count(log.String(), line); n != 1 {
				t.Errorf("%q was logged %d times, want once:\n%s", line, n, log.String())
			}
		}
		after(2*24*time.Hour, " expires on ", "this process's certificate expires soon")
		after(14*24*time.Hour, " expired on ", "waiting for a certificate that is valid now")

		cert, key = issue(t, a, nodeID, 90*24*time.Hour)
		rewrite(t, f, a, cert, key)
		time.Sleep(2 * time.Hour)
		synctest.Wait()
		if got := alarms(s); len(got) > 0 {
			t.Errorf("after a renewal: %q", got)
		}
	})
}

// Programs renew certificates that are valid for a day. There is an alarm only
// if they do not.
func TestTheEndOfAShortCertificateIsToldInItsLastThird(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAuthority(t, "acme")
		cert, key := issue(t, a, nodeID, 24*time.Hour)
		var log journal
		s := polling(t, write(t, a, cert, key), &log, time.Hour)
		for _, want := range []int{0, 0, 1} {
			if got := alarms(s); len(got) != want {
				t.Errorf("alarms %q, want %d", got, want)
			}
			time.Sleep(8*time.Hour + time.Minute)
		}
	})
}

func TestACertificateOfTomorrowIsWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAuthority(t, "acme")
		now := time.Now()
		cert, key, err := a.IssueBetween(nodeID, nil, now.Add(time.Hour), now.Add(100*24*time.Hour))
		if err != nil {
			t.Fatal(err)
		}
		var log journal
		s := running(t, write(t, a, cert, key), &log)
		if got := alarms(s); len(got) != 1 || !strings.Contains(got[0], "is valid from") {
			t.Errorf("alarms %q", got)
		}
		time.Sleep(time.Hour + defaultPoll)
		synctest.Wait()
		if got := alarms(s); len(got) > 0 || !strings.Contains(log.String(), "this process's certificate is valid") {
			t.Errorf("an hour later: alarms %q, log\n%s", got, log.String())
		}
	})
}

// If an intermediate certificate expires first, the whole chain is invalid from
// then on. A new intermediate certificate in the same file is used, although
// the leaf certificate is unchanged.
func TestTheWholeChainIsFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := time.Now()
		root, between, leaf := newKey(t), newKey(t), newKey(t)
		authority := func(name string, key, signer *ecdsa.PrivateKey, parent *x509.Certificate, ttl time.Duration) *x509.Certificate {
			return sign(t, &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: now.Add(ttl), IsCA: true, KeyUsage: x509.KeyUsageCertSign}, parent, key, signer)
		}
		ca := authority("root", root, root, nil, 1000*24*time.Hour)
		old := authority("intermediate", between, root, ca, 7*24*time.Hour)
		next := authority("intermediate", between, root, ca, 500*24*time.Hour)
		uri, err := url.Parse(nodeID.String())
		if err != nil {
			t.Fatal(err)
		}
		node := sign(t, &x509.Certificate{
			NotAfter: now.Add(100 * 24 * time.Hour), URIs: []*url.URL{uri},
			ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
		}, old, leaf, between)
		key, err := encodeKey(leaf)
		if err != nil {
			t.Fatal(err)
		}
		f := write(t, newAuthority(t, "acme"), append(text(node), text(old)...), key)
		if err := os.WriteFile(f.CA, text(ca), 0o600); err != nil {
			t.Fatal(err)
		}
		s := running(t, f, new(journal))
		if got := alarms(s); len(got) != 1 || !strings.Contains(got[0], "CN=intermediate") || !s.NotAfter().Equal(old.NotAfter) {
			t.Errorf("alarms %q, not after %v", got, s.NotAfter())
		}
		if err := os.WriteFile(f.Cert, append(text(node), text(next)...), 0o600); err != nil {
			t.Fatal(err)
		}
		if changed, err := s.Reload(t.Context()); !changed || err != nil || len(alarms(s)) > 0 || !s.NotAfter().Equal(node.NotAfter) {
			t.Errorf("with the new intermediate: changed %v, %v, alarms %q, not after %v", changed, err, alarms(s), s.NotAfter())
		}
	})
}

// Any certificate of the chain may have expired, also when the process starts.
func TestAnEndedAuthorityIsToldAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := time.Now()
		root, leaf := newKey(t), newKey(t)
		ca := sign(t, &x509.Certificate{Subject: pkix.Name{CommonName: "root"}, NotAfter: now.Add(time.Hour), IsCA: true, KeyUsage: x509.KeyUsageCertSign}, nil, root, root)
		uri, err := url.Parse(nodeID.String())
		if err != nil {
			t.Fatal(err)
		}
		node := sign(t, &x509.Certificate{
			NotAfter: now.Add(100 * 24 * time.Hour), URIs: []*url.URL{uri},
			ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
		}, ca, leaf, root)
		key, err := encodeKey(leaf)
		if err != nil {
			t.Fatal(err)
		}
		f := write(t, newAuthority(t, "acme"), text(node), key)
		if err := os.WriteFile(f.CA, text(ca), 0o600); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Hour)
		s, err := Load(f)
		if err != nil {
			t.Fatal(err)
		}
		if got := alarms(s); len(got) != 1 || !strings.Contains(got[0], "CN=root") || !strings.Contains(got[0], " expired on ") {
			t.Errorf("alarms %q, want that the authority has ended", got)
		}
	})
}

func newKey(t *testing.T) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func sign(t *testing.T, template, parent *x509.Certificate, key, signer *ecdsa.PrivateKey) *x509.Certificate {
	t.Helper()
	template.SerialNumber, template.BasicConstraintsValid, template.NotBefore = big.NewInt(time.Now().UnixNano()), true, time.Now().AddDate(-1, 0, 0)
	if parent == nil {
		parent = template
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signer)
	if err != nil {
		t.Fatal(err)
	}
	c, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func text(c *x509.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
}
