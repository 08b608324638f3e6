//go:build integration

package routes

import (
	"bufio"
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	"github.com/firebreak-dev/firebreak/internal/testkit/shortdir"
)

// The domains. Each has all routes of the table.
const (
	plain  = "plain.test"  // has no certificates
	secure = "secure.test" // has certificates
)

// front is one proxy with its edge.
type front struct {
	*realproxy.Host
	world  *world
	kind   realproxy.Kind
	domain string // that no other front serves

	http, https, private listener
}

var proxies = []realproxy.Kind{realproxy.Caddy, realproxy.Envoy, realproxy.HAProxy, realproxy.Nginx, realproxy.Traefik}

// startFront starts a proxy whose private listener has the port of the public one. If the test
// fails, it prints the logs.
func (w *world) startFront(t *testing.T, kind realproxy.Kind, changes ...func(*realproxy.Config)) *front {
	if _, err := kind.Program(); err != nil {
		need.Missing(t, "%v", err)
	}
	f := &front{world: w, kind: kind, domain: string(kind) + ".test"}
	dir := shortdir.New(t) // it gets a socket for Envoy
	port := freePort(t)
	routes := config.Proxy{
		Kind: string(kind), HTTP: port, Private: loopback.Host() + port,
		Domains: []string{plain, secure, f.domain}, Certificates: t.TempDir(),
	}
	writeCertificate(t, routes.Certificates, "all", "all", "*."+secure, "*.w."+secure, longestHost(secure))
	t.Cleanup(func() {
		for _, path := range []string{filepath.Join(dir, string(kind), "log"), filepath.Join(dir, "log")} {
			if text, _ := os.ReadFile(path); t.Failed() {
				t.Logf("%s:\n%s", path, text[max(0, len(text)-4000):])
			}
		}
	})
	cfg := realproxy.Config{
		Fleet: w.Fleet, Binary: w.binary, Dir: dir, Name: "edge-" + string(kind), Home: home, Routes: routes,
	}
	for _, change := range changes {
		change(&cfg)
	}
	var err error
	f.Host, err = realproxy.Start(t.Context(), cfg)
	harness.Check(t, err)
	t.Cleanup(f.Close)
	f.http = listener{address: "127.0.0.1" + port}
	f.https = listener{address: f.Routes.HTTPS, tls: true}
	f.private = listener{address: f.Routes.Private}
	return f
}

var portsTried atomic.Int32

// freePort returns a :PORT that is free on all addresses. It is above those that Linux hands out.
func freePort(t *testing.T) string {
	for range 100 {
		port := fmt.Sprint(":", 61000+(os.Getpid()*16+int(portsTried.Add(1)))%4500)
		if l, err := net.Listen("tcp", port); err == nil {
			harness.Check(t, l.Close())
			return port
		}
	}
	t.Fatal("no port is free")
	return ""
}

// listener is a port of a proxy.
type listener struct {
	address    string
	tls        bool
	serverName string // empty means the host of each request
	from       string // the client's IP address; empty means any
}

func (l listener) dial(host string) (net.Conn, error) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(l.from)}}
	conn, err := dialer.Dial("tcp", l.address)
	if err != nil {
		return nil, err
	}
	if l.tls {
		host, _, _ = strings.Cut(strings.ToLower(host), ":")
		conn = tls.Client(conn, &tls.Config{ServerName: cmp.Or(l.serverName, host), InsecureSkipVerify: true})
	}
	return conn, conn.SetDeadline(time.Now().Add(harness.Patience))
}

// request is sent byte for byte, where a client would clean it.
type request struct {
	method  string // empty means GET
	host    string
	target  string // empty means "/"
	headers []string
}

// answer is the head of a response.
type answer struct {
	http.Header
	outcome     string // the app that has answered, or else the status, or else the error
	certificate string // its common name
}

func (r request) sendOn(conn net.Conn) answer {
	lines := []string{cmp.Or(r.method, "GET") + " " + cmp.Or(r.target, "/") + " HTTP/1.1", "Host: " + r.host}
	if _, err := fmt.Fprint(conn, strings.Join(append(lines, r.headers...), "\r\n"), "\r\n\r\n"); err != nil {
		return answer{outcome: err.Error()}
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return answer{outcome: err.Error()}
	}
	defer resp.Body.Close()
	a := answer{Header: resp.Header, outcome: cmp.Or(resp.Header.Get("Got-App"), strconv.Itoa(resp.StatusCode))}
	if secured, ok := conn.(*tls.Conn); ok {
		a.certificate = secured.ConnectionState().PeerCertificates[0].Subject.CommonName
	}
	return a
}

func (l listener) send(r request) answer {
	conn, err := l.dial(r.host)
	if err != nil {
		return answer{outcome: err.Error()}
	}
	defer conn.Close()
	return r.sendOn(conn)
}

// check returns an error unless a request has one of the outcomes.
func (l listener) check(r request, outcomes ...string) error {
	return oneOf(r.host+" "+r.target, l.send(r).outcome, outcomes...)
}

// await repeats a request until it has an outcome.
func (l listener) await(t *testing.T, r request, outcome string) (a answer) {
	t.Helper()
	harness.Await(t, r.host+r.target+" gives "+outcome, func() error {
		a = l.send(r)
		return oneOf("outcome", a.outcome, outcome)
	})
	return a
}

func oneOf(what, got string, want ...string) error {
	if slices.Contains(want, got) {
		return nil
	}
	return fmt.Errorf("%s: got %q, want %q", what, got, want)
}

// writeCertificate writes FILE.crt and FILE.key.
func writeCertificate(t *testing.T, dir, file, commonName string, hosts ...string) {
	writeSelfSigned(t, dir, file, &x509.Certificate{Subject: pkix.Name{CommonName: commonName}, DNSNames: hosts})
}

// mustStaple is the extension of RFC 7633 that demands OCSP stapling.
var mustStaple = pkix.Extension{Id: []int{1, 3, 6, 1, 5, 5, 7, 1, 24}, Value: []byte{0x30, 3, 2, 1, 5}}

func writeSelfSigned(t *testing.T, dir, file string, leaf *x509.Certificate) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	harness.Check(t, err)
	leaf.NotBefore = time.Now().Add(-time.Hour)
	leaf.NotAfter = time.Now().AddDate(0, 3, 0)
	certDER, err := x509.CreateCertificate(rand.Reader, leaf, leaf, key.Public(), key)
	harness.Check(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	harness.Check(t, err)
	writeFile(t, dir, file+".crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER})))
	writeFile(t, dir, file+".key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})))
}

// writeFile replaces a file in one step.
func writeFile(t *testing.T, dir, name, text string) {
	temporary := filepath.Join(t.TempDir(), name)
	harness.Check(t, os.WriteFile(temporary, []byte(text), 0o600))
	harness.Check(t, os.Rename(temporary, filepath.Join(dir, name)))
}
