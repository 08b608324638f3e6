//go:build integration

package routes

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

const (
	balancerIP = "127.0.0.2"
	clientIP   = "127.0.0.3"
)

// replacedHeaders are those that the proxy sets itself, in the spellings that CGI treats alike.
var replacedHeaders = []string{
	"X-Forwarded-For: " + forgedIP, "X-Forwarded-For: " + forgedIP, "X-Forwarded-Host: evil.test", "X-Forwarded-Proto: https",
	"X_Forwarded_For: " + forgedIP, "X-Forwarded_Host: evil.test", "X_Forwarded-Proto: https", "X_Real_IP: " + forgedIP,
}

var vendorHeaders = []string{"CF-Connecting-IP: 192.0.2.2", "True-Client-IP: 192.0.2.2", "X-Forwarded-User: ann", "X-Amzn-Trace-Id: Root=1"}

// origin is what an app learns about a client.
type origin struct{ address, host, scheme string }

// checkOrigin returns an error unless the app has got an origin and the vendors' headers, and no forged header.
func (a answer) checkOrigin(want origin) error {
	var got map[string]string
	if err := json.Unmarshal([]byte(a.Get("Got-Headers")), &got); err != nil {
		return fmt.Errorf("outcome %s: %w", a.outcome, err)
	}
	err := errors.Join(
		oneOf("X-Forwarded-For", got["x-forwarded-for"], want.address),
		oneOf("X-Forwarded-Host", got["x-forwarded-host"], want.host),
		oneOf("X-Forwarded-Proto", got["x-forwarded-proto"], want.scheme),
	)
	if a.outcome == "gunicorn" {
		err = errors.Join(err, oneOf("gunicorn's scheme", a.Get("Got-Scheme"), want.scheme))
	}
	for _, header := range slices.Concat(removedHeaders, replacedHeaders) {
		name, forged, _ := strings.Cut(header, ": ")
		isOrigin := slices.Contains([]string{"X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto"}, name)
		if !isOrigin && strings.Contains(got[strings.ToLower(name)], forged) {
			err = errors.Join(err, fmt.Errorf("the app has got %s", header))
		}
	}
	for _, header := range vendorHeaders {
		name, value, _ := strings.Cut(header, ": ")
		err = errors.Join(err, oneOf(name, got[strings.ToLower(name)], value))
	}
	return err
}

// wantOrigin sends forged headers to a host.
func (l listener) wantOrigin(t *testing.T, host string, want origin, more ...string) {
	t.Helper()
	a := l.send(request{host: host, headers: slices.Concat(removedHeaders, replacedHeaders, vendorHeaders, more)})
	if err := a.checkOrigin(want); err != nil {
		t.Errorf("%s at %s %q:\n%v", host, l.address, more, err)
	}
}

func (c contract) testForgedHeaders(t *testing.T) {
	for domain, l := range map[string]listener{plain: c.http, secure: c.https, "firebreak.internal": c.private} {
		l.from = clientIP
		for _, server := range servers {
			host := server + "." + domain
			l.wantOrigin(t, host, origin{clientIP, host, l.scheme()})
		}
		// A proxy removes the headers that Connection names, but must keep its own. Envoy refuses the request.
		const connection = "Connection: X-Forwarded-For, X-Forwarded-Host, X-Forwarded-Proto"
		host := "go." + domain
		if c.kind == realproxy.Envoy {
			harness.Check(t, l.check(request{host: host, headers: []string{connection}}, "400"))
		} else {
			l.wantOrigin(t, host, origin{clientIP, host, l.scheme()}, connection)
		}
	}
}

func (c contract) testOddClients(t *testing.T) {
	host := "node." + plain
	for _, upgrade := range []string{"TLS/1.2", "h2c"} { // Java's clients offer these with each request
		a := c.http.send(request{host: host, headers: []string{"Connection: Upgrade", "Upgrade: " + upgrade, "X-Request-Id: mine"}})
		var got map[string]string
		if err := json.Unmarshal([]byte(a.Get("Got-Headers")), &got); err != nil {
			t.Fatalf("%s: outcome %s: %v", upgrade, a.outcome, err)
		}
		harness.Check(t, oneOf("X-Request-Id", got["x-request-id"], "mine"))
	}
	conn, err := c.http.dial(host)
	harness.Check(t, err)
	defer conn.Close()
	fmt.Fprintf(conn, "GET / HTTP/1.0\r\nHost: %s\r\n\r\n", host)
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	harness.Check(t, err)
	harness.Check(t, errors.Join(oneOf("the app of HTTP/1.0", resp.Header.Get("Got-App"), "node"), resp.Body.Close()))
}

// The balancer ends TLS, and passes the request on to port 80. The host has a certificate at the edge too.
func (c contract) testBalancer(t *testing.T) {
	const publicHost = "www.example.test"
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(balancerIP)}}
	balancer := httptest.NewTLSServer(&httputil.ReverseProxy{
		Transport: &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true},
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme = "http"
			r.Out.URL.Host = c.http.address
			r.Out.Header["Forwarded"] = r.In.Header["Forwarded"]
			r.Out.Header["X-Forwarded-For"] = r.In.Header["X-Forwarded-For"] // most balancers append
			r.SetXForwarded()
			r.Out.Header.Set("X-Forwarded-Host", publicHost)
		},
	})
	defer balancer.Close()
	want := origin{clientIP, publicHost, "https"}
	if c.kind == realproxy.Traefik {
		want.address = strings.Join([]string{forgedIP, forgedIP, clientIP, balancerIP}, ", ")
	}
	for _, server := range servers {
		listener{address: balancer.Listener.Addr().String(), tls: true, from: clientIP}.wantOrigin(t, server+"."+secure, want)
	}
}

// Some balancers add the client's port, or write a word in place of its address.
func (c contract) testBalancersSpellings(t *testing.T) {
	if c.kind == realproxy.Traefik {
		return // it passes the list on
	}
	l := c.http
	l.from = balancerIP
	for entry, want := range map[string][]string{
		"198.51.100.1:55":             {"198.51.100.1"},
		"[2001:db8::1]:55":            {"2001:db8::1"},
		"2001:db8::1":                 {"2001:db8::1"},
		"unknown":                     {balancerIP, "unknown"},
		"198.51.100.1, " + balancerIP: {"198.51.100.1"},
	} {
		if c.kind == realproxy.Caddy && strings.HasSuffix(entry, balancerIP) {
			want = []string{balancerIP} // it skips no second balancer
		}
		a := l.send(request{host: "go." + plain, headers: []string{"X-Forwarded-For: " + forgedIP + ", " + entry}})
		if err := oneOf("X-Forwarded-For", strings.Join(a.Values("Got-For"), ", "), want...); err != nil {
			t.Errorf("%s: %v", entry, err)
		}
	}
}

func (c contract) testOthersThanTheBalancer(t *testing.T) {
	c.testForgedHeaders(t)
	harness.Check(t, c.http.check(request{host: "go." + secure, headers: []string{"X-Forwarded-Proto: https"}}, c.redirect()))
}
