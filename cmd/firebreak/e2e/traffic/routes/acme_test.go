//go:build integration

package routes

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

const notInDNS = "late." + plain

func TestCaddyAndTraefikGetCertificatesByACME(t *testing.T) {
	w := newWorld(t, real.Config{NoCanary: true})
	w.publish(t, home, startMachine(t, "web", "", "shop."+plain, "*.w."+plain, "shop."+secure, notInDNS))
	for _, kind := range []realproxy.Kind{realproxy.Caddy, realproxy.Traefik} {
		t.Run(string(kind), func(t *testing.T) {
			var log string
			begun := time.Now()
			f := w.startFront(t, kind, func(cfg *realproxy.Config) {
				cfg.Routes.HTTPS = freePort(t)
				cfg.Routes.ACME, log = startPebble(t, cfg.Routes.HTTP, cfg.Routes.HTTPS)
				if kind == realproxy.Traefik {
					cfg.Routes.ACMELifetime = "24h"
				}
			})
			harness.Await(t, "a certificate from Pebble", func() error { return f.https.checkIssuer("shop."+plain, "Pebble") })
			f.https.await(t, request{host: "shop." + plain}, "web")
			f.http.await(t, request{method: "POST", host: "shop." + plain}, "308")
			f.http.await(t, request{host: "a.w." + plain}, "web")
			harness.Check(t, f.https.checkIssuer("shop."+secure, "all"))
			text, err := os.ReadFile(log)
			harness.Check(t, err)
			for name, want := range map[string]bool{"shop." + plain: true, "w." + plain: false, secure: false} {
				if strings.Contains(string(text), name) != want {
					t.Errorf("Pebble was asked for %s: %t, want %t\n%s", name, !want, want, text)
				}
			}
			if kind == realproxy.Traefik {
				awaitOrdersWithdrawn(t, f)
			}
			f.checkNoOrderIsRepeated(t, log, begun)
		})
	}
	t.Run("NginxGetsThemFromCertbot", w.testCertbot)
}

// checkNoOrderIsRepeated adds routes and restarts the edge, and then counts the failed orders at the CA.
func (f *front) checkNoOrderIsRepeated(t *testing.T, log string, begun time.Time) {
	perTry := map[realproxy.Kind]int{realproxy.Caddy: 2, realproxy.Traefik: 1}[f.kind] // Caddy may try two challenges
	failures := func() int {
		text, err := os.ReadFile(log)
		harness.Check(t, err)
		return len(regexp.MustCompile(`Pulled a task .*"`+notInDNS+`"`).FindAll(text, -1))
	}
	harness.Await(t, "the first order has failed", func() error {
		if failures() == 0 {
			return errors.New("the CA has not tried the name")
		}
		return nil
	})
	before := failures()
	for _, app := range []string{"first", "second", "third"} {
		if app == "third" {
			f.StopEdge()
			harness.Check(t, f.StartEdge(t.Context()))
		}
		host := app + "." + f.domain
		f.world.publish(t, home, startMachine(t, app, "", host))
		harness.Await(t, "a certificate for "+host, func() error { return f.https.checkIssuer(host, "Pebble") })
		harness.Check(t, f.https.checkIssuer("shop."+plain, "Pebble"))
	}
	// The first try may be unfinished. After a minute, the schedule and Caddy itself may each try again.
	allowed := perTry - 1 + 2*perTry*int(time.Since(begun)/time.Minute)
	if got := failures() - before; got > allowed {
		t.Errorf("%d more orders have failed within %v", got, time.Since(begun))
	}
}

// awaitOrdersWithdrawn waits until a change of Traefik's file cannot repeat the order that has failed.
func awaitOrdersWithdrawn(t *testing.T, f *front) {
	resolver := regexp.MustCompile("rule: \"Host\\(`(.*)`\\)\"\n.*\n.*\n *tls: {.*certResolver")
	marker := regexp.MustCompile(`order-\d+[.]firebreak[.]invalid`)
	harness.Await(t, "only the name with a certificate keeps its resolver", func() error {
		text, err := os.ReadFile(filepath.Join(f.Dir, "traefik", "dynamic", "firebreak.yml"))
		var names []string
		for _, match := range resolver.FindAllSubmatch(text, -1) {
			names = append(names, string(match[1]))
		}
		return errors.Join(err, oneOf("names", strings.Join(names, " "), "shop."+plain), f.https.check(request{host: string(marker.Find(text))}, "418"))
	})
}

// The CA reaches only the first edge, so the second gets its certificates only if challenges are passed on.
func TestCaddysBehindOneNameEachGetACertificate(t *testing.T) {
	w := newWorld(t, real.Config{NoCanary: true})
	w.publish(t, home, startMachine(t, "web", "", "shop."+plain, "*.w."+plain))
	var ca string
	start := func(name, peer string) *front {
		f := w.startFront(t, realproxy.Caddy, func(cfg *realproxy.Config) {
			cfg.Name = name
			cfg.Routes.HTTPS = freePort(t)
			if ca == "" {
				ca, _ = startPebble(t, cfg.Routes.HTTP, cfg.Routes.HTTPS)
			}
			cfg.Routes.ACME = ca
			cfg.Routes.ACMEPeers = &[]string{peer}
		})
		harness.Await(t, "a certificate from Pebble", func() error { return f.https.checkIssuer("shop."+plain, "Pebble") })
		return f
	}
	first := start("edge-1", "edge-2")
	second := start("edge-2", "edge-1")
	challenge := "/.well-known/acme-challenge/" + token("x") // no edge knows it
	for _, f := range []*front{first, second} {
		for _, target := range []string{challenge, "/.well-known/acme-challenge/short"} {
			f.http.await(t, request{host: "shop." + plain, target: target}, "308")
		}
		f.http.await(t, request{host: "unknown." + plain, target: challenge}, "404")
	}

	// Only the second Caddy has these names. At the first, they lead to a default site and to a wildcard.
	first.addSite(t, fmt.Sprintf("%s {\n respond /.well-known/* %s.%s\n respond 403\n}\n", first.Routes.HTTP, token("y"), token("k")))
	early := []string{"early." + plain, "early.w." + plain}
	second.addSite(t, fmt.Sprintf("%s, %s {\n tls {\n ca %s\n }\n}\n", early[0], early[1], ca))
	for _, host := range early {
		harness.Await(t, "a certificate for "+host, func() error { return second.https.checkIssuer(host, "Pebble") })
	}
	harness.Check(t, second.http.check(request{host: early[0], target: challenge}, "308")) // no peer answers for an own site
	harness.Check(t, first.http.check(request{host: "unknown." + plain}, "403"))
	harness.Check(t, first.http.check(request{host: "other.test", target: "/.well-known/acme-challenge/" + token("y")}, "200"))
}

func token(letter string) string { return strings.Repeat(letter, 43) }

// addSite gives Caddy a site of the user.
func (f *front) addSite(t *testing.T, text string) {
	dir := filepath.Join(f.Dir, "caddy")
	writeFile(t, dir, "own.site", text)
	program, err := f.kind.Program()
	harness.Check(t, err)
	if out, err := exec.CommandContext(t.Context(), program, "reload", "--config", filepath.Join(dir, "Caddyfile")).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

func (l listener) checkIssuer(host, want string) error {
	conn, err := l.dial(host)
	if err != nil {
		return err
	}
	defer conn.Close()
	secured := conn.(*tls.Conn)
	if err := secured.Handshake(); err != nil {
		return err
	}
	issuer, _, _ := strings.Cut(secured.ConnectionState().PeerCertificates[0].Issuer.CommonName, " ")
	return oneOf("issuer", issuer, want)
}

// startPebble starts an ACME server that sends its challenges to two :PORTs of 127.0.0.1. Programs that
// the test starts from then on trust no other server.
func startPebble(t *testing.T, httpPort, httpsPort string) (directoryURL, logPath string) {
	program, err := exec.LookPath(filepath.Join(realproxy.Tools(), "pebble"))
	if err != nil {
		need.Missing(t, "pebble is not installed (make deps builds it)")
	}
	dir := t.TempDir()
	port := freePort(t)
	writeCertificate(t, dir, "api", "api", "localhost")
	t.Setenv("SSL_CERT_FILE", filepath.Join(dir, "api.crt"))
	t.Setenv("SSL_CERT_DIR", t.TempDir())
	writeFile(t, dir, "config.json", fmt.Sprintf(`{"pebble": {"listenAddress": "127.0.0.1%s", "httpPort": %s, "tlsPort": %s,
		"certificate": "api.crt", "privateKey": "api.key", "keyAlgorithm": "ecdsa"}}`,
		port, httpPort[1:], httpsPort[1:]))
	log, err := os.Create(filepath.Join(dir, "log"))
	harness.Check(t, err)
	defer log.Close()
	cmd := exec.CommandContext(t.Context(), program, "-config", "config.json", "-dnsserver", startLoopbackDNS(t))
	cmd.Dir = dir
	cmd.Env = []string{"PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0", "PEBBLE_AUTHZREUSE=0"}
	cmd.Stdout = log
	cmd.Stderr = log
	harness.Check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	harness.Await(t, "Pebble listens", func() error { return listener{address: "127.0.0.1" + port, tls: true}.checkIssuer("localhost", "api") })
	return "https://localhost" + port + "/dir", log.Name()
}

// startLoopbackDNS starts a name server on TCP for which every name but notInDNS has the address 127.0.0.1.
func startLoopbackDNS(t *testing.T) (address string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	harness.Check(t, err)
	t.Cleanup(func() { l.Close() })
	answer := func(w dns.ResponseWriter, query *dns.Msg) {
		reply := new(dns.Msg).SetReply(query)
		if q := query.Question[0]; q.Qtype == dns.TypeA && q.Name != notInDNS+"." {
			reply.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: q.Qclass}, A: net.IPv4(127, 0, 0, 1)}}
		}
		_ = w.WriteMsg(reply)
	}
	go func() { _ = dns.ActivateAndServe(l, nil, dns.HandlerFunc(answer)) }()
	return l.Addr().String()
}
