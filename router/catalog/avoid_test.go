package catalog_test

import (
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

func says(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, text) }
}

// A server closes an idle connection just as a request is written to it.
func TestAClosedIdleConnectionMovesNoTraffic(t *testing.T) {
	var seen sync.Map
	var closed atomic.Bool
	best := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, reused := seen.LoadOrStore(r.RemoteAddr, true); reused && !closed.Swap(true) {
			panic(http.ErrAbortHandler)
		}
		says("best")(w, r)
	}))
	defer best.Close()
	draining := httptest.NewServer(says("draining"))
	defer draining.Close()
	list := at(best.Listener.Addr().String(), draining.Listener.Addr().String())
	list[1].Suspect = true
	tr := holding(&core.App{Endpoints: list}).Transport()
	got := map[string]int{}
	for range 100 {
		body, err := fetch(t, tr, "http://web/")
		if err != nil {
			t.Fatal(err)
		}
		got[body]++
	}
	if got["draining"] > 1 {
		t.Errorf("answers: %v", got)
	}
}

func TestAMachineThatAnswersAtItsSecondAddressKeepsItsRank(t *testing.T) {
	list := at("[fd00::1]:80", "10.0.0.2:80")
	list[0].Addresses, list[1].Suspect = append(list[0].Addresses, "10.0.0.1"), true
	tr, d := holding(&core.App{Endpoints: list}).Transport(), &dialing{fail: map[string]error{"[fd00::1]:80": syscall.ENETUNREACH}}
	tr.Base = d
	for range 100 {
		if _, err := fetch(t, tr, "http://web/"); err != nil {
			t.Fatal(err)
		}
	}
	if n := strings.Count(strings.Join(d.tried, " "), "10.0.0.2"); n > 0 {
		t.Errorf("the suspect machine got %d of 100 requests", n)
	}
}

func TestAServerNameThatAMachineRefusesMovesNoTraffic(t *testing.T) {
	start := func(text string, strict bool) *httptest.Server {
		srv := httptest.NewUnstartedServer(says(text))
		srv.Config.ErrorLog = log.New(io.Discard, "", 0)
		srv.TLS = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			if strict && hello.ServerName != "web.example.com" {
				return nil, errors.New("unknown name")
			}
			return nil, nil
		}}
		srv.StartTLS()
		t.Cleanup(srv.Close)
		return srv
	}
	best, draining := start("best", true), start("draining", false)
	list := at(best.Listener.Addr().String(), draining.Listener.Addr().String())
	list[1].Suspect = true
	tr := holding(&core.App{Endpoints: list}).Transport()
	tr.Base.(*http.Transport).TLSClientConfig = &tls.Config{RootCAs: best.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs}
	_, _ = fetch(t, tr, "https://web.other.test/")
	if got, err := fetch(t, tr, "https://web.example.com/"); got != "best" {
		t.Errorf("%q, %v", got, err)
	}
}
