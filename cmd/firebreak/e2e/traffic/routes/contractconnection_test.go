//go:build integration

package routes

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// On a reused connection, a request would wait for a host that has died. nginx does not ask a machine to close
// after an upload of 10 kB or more, so those take turns with plain requests.
func (c contract) testNewConnections(t *testing.T) {
	const host = "single." + plain
	seen := map[string]bool{}
	for i := range 8 {
		body := strings.Repeat("x", i%2*20_000)
		req, err := http.NewRequestWithContext(t.Context(), "POST", "http://"+c.http.address+"/upload", strings.NewReader(body))
		harness.Check(t, err)
		req.Host = host
		resp, err := http.DefaultTransport.RoundTrip(req)
		harness.Check(t, err)
		wantBody(t, resp.Body, body)
		harness.Check(t, resp.Body.Close())
		peer := resp.Header.Get("Got-Peer")
		if seen[peer] {
			t.Errorf("request %d has come from %s, as an earlier one has", i, peer)
		}
		seen[peer] = true
		// The side that closes first keeps its port for a minute. For Traefik, see TestTraefikMayReuseWaitingPorts.
		if body == "" && c.kind != realproxy.Traefik {
			harness.Check(t, oneOf("the machine is asked to close", resp.Header.Get("Got-Close"), "true"))
		}
	}
}

// tunnelOffers are values of the header Upgrade, one for each line.
var tunnelOffers = [][]string{{"h2c"}, {"H2C"}, {"TLS/1.2"}, {"websocket, h2c"}, {"h2c", "websocket"}, {"websocket", "h2c"}}

// wantNoTunnel fails the test if the app gets an offer. A proxy may refuse one that no ordinary client makes.
func (l listener) wantNoTunnel(t *testing.T, host string, more ...string) {
	for _, offer := range tunnelOffers {
		headers := append([]string{"Connection: Upgrade"}, more...)
		for _, value := range offer {
			headers = append(headers, "Upgrade: "+value)
		}
		a := l.send(request{host: host, headers: headers})
		ordinary := !l.tls && len(offer) == 1 && (offer[0] == "h2c" || offer[0] == "TLS/1.2")
		if !ordinary && (a.outcome == "403" || a.outcome == "400") {
			continue
		}
		var got map[string]string
		if err := json.Unmarshal([]byte(a.Get("Got-Headers")), &got); err != nil {
			t.Errorf("%s with %q: outcome %s", host, offer, a.outcome)
		} else if err := oneOf("Upgrade", got["upgrade"], "", "websocket"); err != nil {
			t.Errorf("%s with %q: %v", host, offer, err)
		}
	}
}

func (c contract) testTunnels(t *testing.T) {
	c.http.wantNoTunnel(t, "node."+plain)
	c.https.wantNoTunnel(t, "node."+secure)
	c.private.wantNoTunnel(t, "node.firebreak.internal")
}

func (c contract) testBalancersTunnels(t *testing.T) {
	l := c.http
	l.from = balancerIP
	l.wantNoTunnel(t, "node."+secure, "X-Forwarded-Proto: https")
}

func (c contract) testUnusualHeaders(t *testing.T) {
	want := "1"
	if c.kind == realproxy.Nginx || c.release == string(realproxy.Caddy) {
		want = "" // by default, they drop these
	}
	c.http.wantUnusualHeaders(t, "go."+plain, want)
	c.http.wantCookie(t, "go."+plain, 8000)
}

// addDocumentedOptions gives a Caddy the block servers of the manual.
func addDocumentedOptions(t *testing.T, dir string) {
	page, err := os.ReadFile("../../../../../docs/reference/requests.md")
	harness.Check(t, errors.Join(err, os.Mkdir(dir, 0o700)))
	_, options, _ := strings.Cut(string(page), "\tservers {\n")
	options, _, _ = strings.Cut(options, "}")
	writeFile(t, dir, "headers.options", options)
}

func (c contract) testCaddysOptions(t *testing.T) {
	if c.release == string(realproxy.Caddy) {
		c.http.wantUnusualHeaders(t, "go."+plain, "1")
		c.http.wantCookie(t, "go."+plain, 24_000)
	}
}

func (l listener) wantUnusualHeaders(t *testing.T, host, want string) {
	t.Helper()
	a := l.send(request{host: host, headers: []string{"api_key: 1", "a.b: 1", "X_Forwarded_For: " + forgedIP}})
	var got map[string]string
	harness.Check(t, json.Unmarshal([]byte(a.Get("Got-Headers")), &got))
	harness.Check(t, errors.Join(oneOf("api_key", got["api_key"], want), oneOf("a.b", got["a.b"], want), oneOf("X_Forwarded_For", got["x_forwarded_for"], "")))
}

func (l listener) wantCookie(t *testing.T, host string, size int) {
	t.Helper()
	r := request{host: host, target: "/cookie", headers: []string{"Cookie: " + strings.Repeat("x", size)}}
	harness.Check(t, l.check(r, fmt.Sprint("cookie of ", size)))
}

// The client sends a part of its upload, and then nothing.
func (c contract) silentUpload(t *testing.T, from caller) {
	if c.kind == realproxy.Traefik || c.release == olderCaddy {
		return // they limit only the wait for the header
	}
	conn, err := from.dial("go." + from.domain)
	harness.Check(t, err)
	defer conn.Close()
	fmt.Fprintf(conn, "POST /upload HTTP/1.1\r\nHost: go.%s\r\nContent-Length: 2000000\r\n\r\nfirst", from.domain)
	harness.Check(t, conn.SetDeadline(time.Now().Add(3*shortIdle))) // below a proxy's own minute
	var late net.Error
	if _, err := io.ReadFull(conn, make([]byte, 1)); errors.As(err, &late) && late.Timeout() {
		t.Error("the proxy has not ended the request")
	}
}
