package catalog_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"net/netip"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// at returns equal endpoints with the service http at the given addresses and ports.
func at(sockets ...string) []catalog.Endpoint {
	var out []catalog.Endpoint
	for i, socket := range sockets {
		ap := netip.MustParseAddrPort(socket)
		out = append(out, catalog.Endpoint{
			Region: "iad", Worker: "w1", Machine: fmt.Sprint("m", i), App: "web",
			Addresses: []string{ap.Addr().String()}, Services: []catalog.Service{{Name: "http", Port: uint32(ap.Port())}},
		})
	}
	return out
}

// fetch sends a GET, and returns the body of the response.
func fetch(t *testing.T, tr http.RoundTripper, url string) (string, error) {
	req, err := http.NewRequestWithContext(t.Context(), "GET", url, nil)
	if err != nil {
		return "", err
	}
	resp, err := tr.RoundTrip(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	return string(b), err
}

// fillPool leaves n idle connections, because machines answer /meet only when n requests wait.
func fillPool(t *testing.T, tr http.RoundTripper, meeting *sync.WaitGroup, n int) {
	meeting.Add(n)
	var all sync.WaitGroup
	for range n {
		all.Go(func() {
			if _, err := fetch(t, tr, "http://web/meet"); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
}

func TestARequestThatCrashesMachinesArrivesTwiceAtMost(t *testing.T) {
	for _, machines := range []int{1, 5} {
		var crashes atomic.Int32
		var meeting sync.WaitGroup
		var sockets []string
		for range machines {
			srv := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				if len(r.TransferEncoding) > 0 || r.Header.Get("Content-Length") != "" {
					t.Errorf("a GET has a body: %v %v", r.TransferEncoding, r.Header)
				}
				if r.URL.Path == "/crash" {
					crashes.Add(1)
					panic(http.ErrAbortHandler)
				}
				meeting.Done()
				meeting.Wait()
			}))
			defer srv.Close()
			sockets = append(sockets, srv.Listener.Addr().String())
		}
		tr := holding(&core.App{Endpoints: at(sockets...)}).Transport()
		fillPool(t, tr, &meeting, 50) // net/http would repeat the request on each of them
		if _, err := fetch(t, tr, "http://web/crash"); err == nil || errors.Is(err, catalog.ErrUnavailable) || crashes.Load() != 2 {
			t.Errorf("%d machines: it arrived %d times: %v", machines, crashes.Load(), err)
		}
		fillPool(t, tr, &meeting, 1) // the app still answers
	}
}

// As after a restart of the host, or when a firewall has forgotten its connections.
func TestBrokenConnectionsInThePoolFailNoRequest(t *testing.T) {
	var meeting sync.WaitGroup
	var old sync.Map
	srv := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/meet" {
			old.Store(r.RemoteAddr, true)
			meeting.Done()
			meeting.Wait()
		} else if _, broken := old.Load(r.RemoteAddr); broken {
			panic(http.ErrAbortHandler)
		}
	}))
	defer srv.Close()
	tr := holding(&core.App{Endpoints: at(srv.Listener.Addr().String())}).Transport()
	fillPool(t, tr, &meeting, 10)
	if _, err := fetch(t, tr, "http://web/"); err != nil {
		t.Error(err)
	}
}

func TestHTTPSIsSentWithTLSForTheHostOfTheRequest(t *testing.T) {
	secure := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.TLS.ServerName+" "+r.Host)
	}))
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS() // its certificate is for example.com and *.example.com
	defer secure.Close()
	plain := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a request came in the clear") }))
	defer plain.Close()
	transport := func(list []catalog.Endpoint) *catalog.Transport {
		tr := holding(&core.App{Endpoints: list}).Transport()
		tr.Base.(*http.Transport).TLSClientConfig = &tls.Config{RootCAs: secure.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs}
		return tr
	}
	both := at(plain.Listener.Addr().String())
	both[0].Services = append(both[0].Services, catalog.Service{Name: "https", Port: uint32(secure.Listener.Addr().(*net.TCPAddr).Port)})
	for _, list := range [][]catalog.Endpoint{at(secure.Listener.Addr().String()), both} {
		tr := transport(list)
		if got, err := fetch(t, tr, "https://Web.example.com:8443/"); got != "web.example.com Web.example.com:8443" {
			t.Errorf("%q, %v", got, err)
		}
		// The pool has a connection to the machine, verified for another name.
		if _, err := fetch(t, tr, "https://web.other.test/"); !errors.As(err, new(*tls.CertificateVerificationError)) {
			t.Errorf("a name that the certificate lacks: %v", err)
		}
	}
	if _, err := fetch(t, transport(at(plain.Listener.Addr().String())), "https://web.example.com/"); err == nil {
		t.Error("a machine without TLS has answered")
	}
}

// dialing stands for machines of which some cannot be connected to. It lists the attempts.
type dialing struct {
	fail  map[string]error
	cut   func(*http.Request) bool // the machine takes the request and closes the connection; nil for never
	tried []string
}

func (d *dialing) RoundTrip(req *http.Request) (*http.Response, error) {
	httptrace.ContextClientTrace(req.Context()).GetConn(req.URL.Host)
	d.tried = append(d.tried, req.URL.Host)
	if err := d.fail[req.URL.Host]; err != nil {
		return nil, &net.OpError{Op: "dial", Err: err}
	}
	httptrace.ContextClientTrace(req.Context()).GotConn(httptrace.GotConnInfo{})
	if d.cut != nil && d.cut(req) {
		return nil, io.EOF
	}
	return answers(req)
}

func TestALostAnswerCountsAgainstAMachineOnlyIfAnotherOneAnswers(t *testing.T) {
	for _, tc := range []struct {
		name string
		cut  func(*http.Request) bool
		want string
	}{
		{"a bad request", func(r *http.Request) bool { return r.URL.Path == "/first" }, "10.0.0.1:80 10.0.0.2:80 10.0.0.1:80"},
		{"a bad machine", func(r *http.Request) bool { return r.URL.Host == "10.0.0.1:80" }, "10.0.0.1:80 10.0.0.2:80 10.0.0.2:80"},
	} {
		synctest.Test(t, func(t *testing.T) {
			list := at("10.0.0.1:80", "10.0.0.2:80", "10.0.0.3:80")
			list[1].Warning, list[2].Suspect = true, true
			tr, d := holding(&core.App{Endpoints: list}).Transport(), &dialing{cut: tc.cut}
			tr.Base = d
			_, _ = fetch(t, tr, "http://web/first")
			if _, err := fetch(t, tr, "http://web/second"); err != nil || strings.Join(d.tried, " ") != tc.want {
				t.Errorf("%s: tried %v: %v", tc.name, d.tried, err)
			}
		})
	}
}

func TestEverySpellingOfAHostNamesItsApp(t *testing.T) {
	tr := holding(&core.App{Endpoints: at("10.0.0.1:80")}).Transport()
	tr.Base = &dialing{}
	for _, host := range []string{"web", "WEB", "web:8080", "web.", "Web.example.com", "wEb.Example.COM.:443", "web:"} {
		if _, err := fetch(t, tr, "http://"+host+"/"); err != nil {
			t.Errorf("%s: %v", host, err)
		}
	}
}

func TestAClosedPortCostsOnlyItsMachineAndASilentHostIsTriedOnce(t *testing.T) {
	sockets := []string{"10.0.0.1:8001", "10.0.0.1:8002", "10.0.0.1:8003", "10.0.0.2:8001"}
	timeout := os.ErrDeadlineExceeded
	for _, tc := range []struct {
		fail    map[string]error
		serving int
	}{
		{map[string]error{sockets[0]: syscall.ECONNREFUSED}, 3},
		{map[string]error{sockets[0]: timeout, sockets[1]: timeout, sockets[2]: timeout}, 1},
	} {
		tr, d := holding(&core.App{Endpoints: at(sockets...)}).Transport(), &dialing{fail: tc.fail}
		tr.Base = d
		synctest.Test(t, func(t *testing.T) { // time stands still, so nothing that is avoided expires
			for range 400 {
				if _, err := fetch(t, tr, "http://web/"); err != nil {
					t.Fatal(err)
				}
			}
		})
		late := strings.Join(d.tried[200:], " ")
		serving := 0
		for _, socket := range sockets {
			if strings.Contains(late, socket) {
				serving++
			}
		}
		if len(d.tried) != 401 || serving != tc.serving {
			t.Errorf("%v: %d attempts for 400 requests, and %d machines serve", tc.fail, len(d.tried), serving)
		}
	}
}
