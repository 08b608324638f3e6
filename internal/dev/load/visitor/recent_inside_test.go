package visitor

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/router/catalog"
)

func TestARequestCountsForFiveReports(t *testing.T) {
	var r recentRequests
	r.add("api", true)
	r.add("shop", true)
	r.add("shop", true)
	r.add("web", false)
	want := catalog.Requests{Window: 5 * time.Second, Sent: 4, Failed: 3, WorstApp: "shop"}
	for i := range 5 {
		if got := r.advance(); got != want {
			t.Errorf("report %d is %+v, want %+v", i+1, got, want)
		}
	}
	if got := r.advance(); got != (catalog.Requests{Window: want.Window}) {
		t.Errorf("the sixth report is %+v, want no requests", got)
	}
}

func TestRequestsForRandomNamesTakeBoundedMemory(t *testing.T) {
	var r recentRequests
	for i := range 1000 {
		r.add(fmt.Sprint("app-", i), true)
	}
	if n := len(r.periods[0].failedByApp); n != maxFailingApps {
		t.Errorf("%d apps are remembered, want %d", n, maxFailingApps)
	}
	if got := r.advance(); got.Failed != 1000 {
		t.Errorf("%d requests failed, want 1000", got.Failed)
	}
}

type emptyCatalog struct{}

func (emptyCatalog) Watch(string) {}

func (emptyCatalog) Lookup(string) (catalog.View, bool) { return catalog.View{}, true }

func TestARequestForAnEndedJobIsNoFailure(t *testing.T) {
	e := &Edge{cfg: Config{Catalog: emptyCatalog{}}, rnd: rand.New(rand.NewPCG(1, 1))}
	if _, err := e.RoundTrip(httptest.NewRequest("GET", "http://job-7/", nil)); !errors.Is(err, errNoMachine) {
		t.Fatalf("got %v", err)
	}
	if got := e.recent.advance(); got.Failed != 0 {
		t.Errorf("the report has %+v", got)
	}
}
