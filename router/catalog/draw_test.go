package catalog_test

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// manyEndpoints returns n equal endpoints. The first 200 are at 10.0.0.x.
func manyEndpoints(n int) []catalog.Endpoint {
	addresses := make([]string, n)
	for i := range addresses {
		addresses[i] = fmt.Sprintf("10.0.%d.%d", i/200, 1+i%200)
	}
	return endpoints(addresses...)
}

// tally counts the requests for each address, and refuses the connection if its function says so.
type tally struct {
	asked   map[string]int
	refuses func(address string) bool // nil for none
}

func (n *tally) RoundTrip(req *http.Request) (*http.Response, error) {
	n.asked[req.URL.Hostname()]++
	if n.refuses != nil && n.refuses(req.URL.Hostname()) {
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	}
	return answers(req)
}

func tallied(c *catalog.Client) (*catalog.Transport, *tally) {
	n := &tally{asked: map[string]int{}}
	tr := c.Transport()
	tr.Base = n
	return tr, n
}

func sendMany(t testing.TB, tr *catalog.Transport, n int) {
	t.Helper()
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://web/", nil)
	for range n {
		if _, err := tr.RoundTrip(req); err != nil {
			t.Fatal(err)
		}
	}
}

func TestALargeAppSharesRequestsByRankAndWeight(t *testing.T) {
	list := manyEndpoints(101)
	list[0].Weight = 99 // as much as the others of its rank together
	list[100].Suspect = true
	tr, n := tallied(holding(&core.App{Endpoints: list}))
	sendMany(t, tr, 10_000)
	if heavy := n.asked["10.0.0.1"]; heavy < 4500 || heavy > 5500 || len(n.asked) != 100 || n.asked["10.0.0.101"] > 0 {
		t.Errorf("requests: %v", n.asked)
	}
}

func TestALargeAppRetriesDownToItsLastRank(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		list := manyEndpoints(101)
		list[100].Suspect = true
		tr, n := tallied(holding(&core.App{Endpoints: list}))
		n.refuses = func(address string) bool { return address != "10.0.0.101" }
		sendMany(t, tr, 20)
		for address, asked := range n.asked {
			if len(n.asked) != 101 || n.refuses(address) && asked != 1 {
				t.Fatalf("each machine that refuses must be tried once: %v", n.asked)
			}
		}
	})
}

func TestALargeAppFollowsChangesAndTags(t *testing.T) {
	c := holding(&core.App{Endpoints: manyEndpoints(200)})
	tr, n := tallied(c)
	sendMany(t, tr, 1)
	next := manyEndpoints(400)[200:]
	next[7].Tags = []string{"blue"}
	c.Show(map[string]*core.App{"web": {Endpoints: next, Whole: true}})
	clear(n.asked)
	sendMany(t, tr, 100)
	for address := range n.asked {
		if !strings.HasPrefix(address, "10.0.1.") {
			t.Errorf("a request went to %s, which has ended", address)
		}
	}
	tag := "blue"
	tr.Tag = func(*http.Request) string { return tag }
	clear(n.asked)
	if sendMany(t, tr, 10); n.asked["10.0.1.8"] != 10 {
		t.Errorf("requests with a tag: %v", n.asked)
	}
	for i := range 5000 {
		tag = fmt.Sprint("invented-", i)
		if _, err := tr.RoundTrip(request(t, http.MethodGet, "")); !errors.Is(err, catalog.ErrUnavailable) {
			t.Fatal(err)
		}
	}
	if kept := c.Draws("web"); kept > 4096 {
		t.Errorf("the catalog keeps %d draws", kept)
	}
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(req *http.Request) (*http.Response, error) { return f(req) }

func TestARequestMakesNoPoolOfALargeApp(t *testing.T) {
	allocations := func(machines int) float64 {
		tr, _ := tallied(holding(&core.App{Endpoints: manyEndpoints(machines)}))
		tr.Base = roundTripper(answers)
		return testing.AllocsPerRun(100, func() { sendMany(t, tr, 1) })
	}
	if small, large := allocations(10), allocations(2000); large > small+1 {
		t.Errorf("a request makes %v allocations, and %v in a small app", large, small)
	}
}

func TestConcurrentRequestsShareADrawWhileTheAppChanges(t *testing.T) {
	app := &core.App{Endpoints: manyEndpoints(100)}
	c := holding(app)
	tr := c.Transport()
	tr.Base = roundTripper(answers)
	var running sync.WaitGroup
	for range 4 {
		req := request(t, http.MethodGet, "")
		running.Go(func() {
			for range 200 {
				if _, err := tr.RoundTrip(req); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for range 200 {
		c.Show(map[string]*core.App{"web": app})
	}
	running.Wait()
}

func BenchmarkRequest(b *testing.B) {
	for _, size := range []int{10, 200, 20_000} {
		app := &core.App{Endpoints: manyEndpoints(size)}
		c := holding(app)
		tr, _ := tallied(c)
		b.Run(fmt.Sprint("machines=", size), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				sendMany(b, tr, 1)
			}
		})
		b.Run(fmt.Sprint("after-change/machines=", size), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				c.Show(map[string]*core.App{"web": app})
				sendMany(b, tr, 1)
			}
		})
	}
}
