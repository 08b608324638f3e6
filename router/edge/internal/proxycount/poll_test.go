package proxycount

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const statHead = "# pxname,svname,stot,econ,eresp,wretr,wredis,hrsp_2xx,hrsp_5xx,cli_abrt,addr\n"

func TestHAProxyCountersBecomeRequestsAndErrors(t *testing.T) {
	r := &recorder{t: t}
	var rows map[string]haproxyRow
	for _, step := range []struct{ about, server, want string }{
		{"answers", "10,0,0,0,0,8,2,0", "10 2"},
		{"a request waits", "11,0,0,0,0,8,2,0", ""},
		{"its client leaves", "11,0,0,0,0,8,2,1", "1 1"},
		{"three streams begin", "14,0,0,0,0,11,2,1", "3 0"},
		{"their clients leave", "14,0,0,0,0,11,2,4", ""},
		{"a later request waits", "15,0,0,0,0,11,2,4", ""},
		{"tries fail in all ways", "18,1,1,1,1,11,2,4", "4 4"},
	} {
		text := statHead + "pool,m1," + step.server + ",10.0.0.1:80\npool,BACKEND," + step.server + ",\nmine,m1," + step.server + ",10.0.0.9:80"
		rows = countHAProxy(r.config(), rows, strings.Split(text, "\n"))
		if step.want == "" {
			r.expect(step.about)
		} else {
			r.expect(step.about, "10.0.0.1:80 "+step.want)
		}
	}
	countHAProxy(r.config(), nil, strings.Split(statHead+"pool,BACKEND,5,4,0,0,0,0,4,0,", "\n"))
	r.expect("a backend without servers", "none 4 4")
}

func traefikMetrics(good, bad, closed string) string {
	return `traefik_service_requests_total{code="200",method="GET",protocol="http",service="machine@file"} ` + good + `
traefik_service_requests_total{code="499",method="GET",protocol="http",service="machine@file"} ` + bad + `
traefik_service_requests_total{code="500",method="GET",protocol="http",service="mine@file"} ` + bad + `
traefik_service_requests_total{code="500",method="GET",protocol="http",service="machine@docker"} ` + bad + `
traefik_router_requests_total{code="401",method="GET",protocol="http",router="r@file",service="empty@file"} ` + good + `
traefik_router_requests_total{code="503",method="GET",protocol="http",router="r@file",service="pool@file"} ` + closed + "\n"
}

func TestTraefikMetricsBecomeRequestsAndErrors(t *testing.T) {
	r := &recorder{t: t}
	source := newTraefik(r.config())
	read := func(good, bad, closed string) {
		if err := source.count(strings.NewReader(traefikMetrics(good, bad, closed))); err != nil {
			t.Fatal(err)
		}
		slices.Sort(r.got)
	}
	read("1e+06", "5", "1")
	r.expect("requests before the edge's start")
	read("1.000003e+06", "7", "2")
	r.expect("new requests", "10.0.0.1:80 2 2", "10.0.0.1:80 3 0", "none 1 1")
	read("4", "0", "0")
	r.expect("Traefik has restarted", "10.0.0.1:80 4 0")
}

func FuzzCountersNameOnlyKnownApps(f *testing.F) {
	f.Add(statHead+"pool,m1,9,1,0,0,0,8,0,0,10.0.0.1:80", statHead+"pool,m1,1,0,0,0,0,1,0,0,10.0.0.1:80")
	f.Add(traefikMetrics("1", "2", "3"), traefikMetrics("NaN", "-1", "+Inf"))
	f.Fuzz(func(t *testing.T, first, second string) {
		r := &recorder{t: t}
		var rows map[string]haproxyRow
		source := newTraefik(r.config())
		for _, text := range []string{first, second} {
			rows = countHAProxy(r.config(), rows, strings.Split(text, "\n"))
			_ = source.count(strings.NewReader(text)) // a line may be too long
		}
	})
}

// slowCounters take some time for a reading.
type slowCounters struct {
	takes time.Duration
	reads int
	err   error
}

func (c *slowCounters) read(context.Context) error {
	time.Sleep(c.takes)
	c.reads++
	return c.err
}

func (*slowCounters) close() {}

func TestAPollerRestsLongerAfterASlowReading(t *testing.T) {
	for takes, want := range map[time.Duration]int{time.Millisecond: 10, 300 * time.Millisecond: 3} {
		synctest.Test(t, func(t *testing.T) {
			c := &slowCounters{takes: takes, err: errors.New("refused")}
			p := newPoller(c, func() bool { return true }, "%w: start it")
			if p.Err() == nil {
				t.Error("it claims to count before its first reading")
			}
			ctx, cancel := context.WithTimeout(t.Context(), 10500*time.Millisecond)
			defer cancel()
			if err := p.Run(ctx); err != nil || c.reads != want || p.Err().Error() != "refused: start it" {
				t.Errorf("%d readings of %v, want %d; errors: %v, %v", c.reads, takes, want, err, p.Err())
			}
		})
	}
}
