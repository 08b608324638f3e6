package acmeorder_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/router/edge/internal/acmeorder"
)

func TestAMissingOrOverdueCertificateIsNamedAfterFiveMinutes(t *testing.T) {
	var good, other, late string
	prepare := func(w *world) {
		late = w.add(1, false, "")
		good = w.add(1, true, "")
		other = w.add(1, true, "")
		w.issue(good, 4*day, 2*day)
		w.issue(late, 80*day, 10*day)
		w.certificates[other] = w.certificates[good] // such as Traefik's default
	}
	inBothWorlds(t, prepare, func(t *testing.T, w *world) {
		w.warns(5*time.Minute-time.Second, "")
		w.warns(20*time.Second, shop+" "+other+" "+late)
		w.set(func() { w.issue(late, 0, 90*day) })
		w.warns(20*time.Second, shop+" "+other)
	})
}

func TestARestartOfTheProxyIsNoWarning(t *testing.T) {
	inBothWorlds(t, func(w *world) { w.stopped = true }, func(t *testing.T, w *world) {
		w.warns(10*time.Minute, "")
		w.set(func() {
			w.stopped = false
			w.issue(shop, 0, 90*day)
		})
		w.warns(20*time.Second, "")
		w.set(func() { clear(w.certificates) })
		w.warns(10*time.Minute, "") // one handshake has failed
		w.warns(5*time.Minute+20*time.Second, shop)
	})
}

func TestManyForeignNamesDoNotDelayAWarningAboutTheHome(t *testing.T) {
	inWorld(t, "caddy", func(w *world) { w.add(500, false, "") }, func(t *testing.T, w *world) {
		time.Sleep(5*time.Minute + 20*time.Second)
		if got := strings.Join(w.schedule.NotIssued(), " "); !strings.HasPrefix(got, shop) {
			t.Errorf("not issued: %.100s", got)
		}
	})
}

func TestAStatedLifetimeGivesTraefikItsTimeToRenew(t *testing.T) {
	for lifetime, overdue := range map[time.Duration]time.Duration{12 * time.Hour: 10 * time.Minute, day: 3 * time.Hour, 7 * day: day} {
		prepare := func(w *world) {
			w.proxy.ACMELifetime = lifetime.String()
			left := overdue + 20*time.Minute
			w.issue(shop, lifetime-left, left)
		}
		inWorld(t, "traefik", prepare, func(t *testing.T, w *world) {
			w.warns(20*time.Minute, "")
			w.warns(6*time.Minute, shop)
		})
	}
}

func TestAHandshakeTellsARefusedNameFromASilentProxy(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	server.Close()
	pair := &server.TLS.Certificates[0]
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{
		MaxVersion: tls.VersionTLS12, ClientAuth: tls.RequireAnyClientCert, // so the client's handshake fails at its end
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			if hello.ServerName == "closed.test" {
				_ = hello.Conn.Close()
			}
			if hello.ServerName != "a.test" {
				return nil, errors.New("no certificate")
			}
			return pair, nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			_ = conn.(*tls.Conn).Handshake()
			_ = conn.Close()
		}
	}()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	for host, want := range map[string]string{"a.test": "true true", "b.test": "false true", "closed.test": "false false"} {
		leaf, err := acmeorder.Listener(":"+port).Certificate(t.Context(), host)
		if got := fmt.Sprint(leaf != nil, err == nil); got != want {
			t.Errorf("%s: certificate and answer: %s, want %s (%v)", host, got, want, err)
		}
	}
}
