package judge_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

var (
	home   = judge.Machine{App: "web", Region: "iad", Worker: "iad-1", ID: "a/b c"}
	abroad = judge.Machine{App: "web", Region: "fra", Worker: "fra-1", ID: "m2"}
	other  = judge.Machine{App: "api", Region: "iad", Worker: "iad-1", ID: "m3"}
)

func answer(m judge.Machine, status int) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		m.Identify(w.Header())
		w.WriteHeader(status)
		_, _ = w.Write(body)
	}
}

func TestEachAnswerGetsItsVerdicts(t *testing.T) {
	hangUp := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	loseBody := func(w http.ResponseWriter, _ *http.Request) { home.Identify(w.Header()) }
	cutShort := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Length", "100")
		answer(home, 200)(w, r)
	}
	for name, c := range map[string]struct {
		proxy http.HandlerFunc
		want  judge.Counts // of a GET and a POST
	}{
		"the right machine":          {answer(home, 200), judge.Counts{}},
		"another region":             {answer(abroad, 200), judge.Counts{LeftRegion: 2}},
		"another region fails":       {answer(abroad, 500), judge.Counts{LeftRegion: 2, Failed: 2}},
		"another app":                {answer(other, 200), judge.Counts{WrongApp: 2}},
		"another app fails":          {answer(other, 404), judge.Counts{WrongApp: 2, Failed: 2}},
		"an unknown server":          {answer(judge.Machine{}, 200), judge.Counts{WrongApp: 2}},
		"the proxy's error page":     {http.NotFound, judge.Counts{Failed: 2}},
		"a closed connection":        {hangUp, judge.Counts{Failed: 2}},
		"half an answer":             {cutShort, judge.Counts{Failed: 2}},
		"the POST has lost its body": {loseBody, judge.Counts{Failed: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			proxy := httptest.NewServer(c.proxy)
			defer proxy.Close()
			route := judge.Route{Region: "iad", App: "web", Send: judge.HTTP(proxy.Listener.Addr().String(), judge.Mixed...)}
			results := judge.Results{route.Try(t.Context()), route.Try(t.Context())}
			got := results.Count()
			c.want.Requests = 2
			c.want.Slow = got.Slow // depends on the wall clock
			if got != c.want {
				t.Errorf("got %v\nwant %v", got, c.want)
			}
			if err := results.Check(); (err != nil) != (c.want.Failed+c.want.WrongApp > 0) {
				t.Errorf("Check returns %v", err)
			}
		})
	}
}

// Tests may excuse ErrStopped while machines change, but never a wrong app.
func TestAStoppedMachineOfAnotherAppIsNotMerelyStopped(t *testing.T) {
	for machine, want := range map[judge.Machine]bool{home: true, other: false} {
		proxy := httptest.NewServer(answer(machine, judge.StatusStopped))
		route := judge.Route{App: "web", Send: judge.HTTP(proxy.Listener.Addr().String(), judge.Request{})}
		r := route.Try(t.Context())
		proxy.Close()
		if r.Machine != machine || errors.Is(r.Check(), judge.ErrStopped) != want {
			t.Errorf("%v: got %v, %v", machine, r.Machine, r.Check())
		}
	}
}

func TestRunKeepsItsRateAndCountsOpenRequests(t *testing.T) {
	for name, c := range map[string]struct {
		takes  time.Duration
		serial bool
		want   judge.Counts // of two routes
	}{
		"quick":   {judge.SlowAfter - 1, false, judge.Counts{Requests: 50}},
		"hanging": {time.Minute, false, judge.Counts{Requests: 50, Slow: 50}},
		"serial":  {judge.SlowAfter, true, judge.Counts{Requests: 6, Slow: 6}},
	} {
		synctest.Test(t, func(t *testing.T) {
			send := func(ctx context.Context, _ fleet.App) (judge.Machine, error) {
				time.Sleep(c.takes)
				return home, ctx.Err()
			}
			route := judge.Route{App: "web", Send: send, Every: 100 * time.Millisecond, Serial: c.serial}
			var log judge.Log
			stop := judge.Start(log.Record, route, route)
			time.Sleep(2450 * time.Millisecond)
			stop()
			if got := log.Results().Count(); got != c.want {
				t.Errorf("%s: got %v\nwant %v", name, got, c.want)
			}
		})
	}
}
