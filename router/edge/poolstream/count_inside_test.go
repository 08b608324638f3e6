package poolstream

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
)

// report sends counts to a new server, and returns what reaches the catalog.
func report(t *testing.T, counts ...*poolv1.Count) (counted []string, _ error) {
	s := New(Config{})
	s.count = func(app string, at netip.AddrPort, requests, errors uint64) {
		if errors > requests {
			t.Errorf("%d errors among %d requests", errors, requests)
		}
		counted = append(counted, fmt.Sprintf("%s %v %d/%d", app, at, errors, requests))
	}
	_, err := s.ReportCounts(t.Context(), &poolv1.ReportCountsRequest{Counts: counts})
	if (err == nil) != (s.NotCounting() == "") {
		t.Errorf("the call returned %v, but NotCounting %q", err, s.NotCounting())
	}
	return counted, err
}

func TestReportedCountsReachTheCatalog(t *testing.T) {
	got, err := report(t,
		&poolv1.Count{App: "web", Address: "[fd00::7]:80", Requests: 9, Errors: 2},
		&poolv1.Count{App: "api", Requests: 3, Errors: 3})
	if want := []string{"web [fd00::7]:80 2/9", "api invalid AddrPort 3/3"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

func TestAnInvalidReportCountsNothing(t *testing.T) {
	good := &poolv1.Count{App: "web", Address: "10.0.0.7:80", Requests: 1}
	for want, counts := range map[string][]*poolv1.Count{
		`counts[1]: "10.0.0.7" is not IP:port`: {good, {App: "web", Address: "10.0.0.7"}},
		"counts[1] has no app":                 {good, {Requests: 1}},
		"counts[1] has more errors":            {good, {App: "web", Requests: 1, Errors: 2}},
		"over the limit":                       slices.Repeat([]*poolv1.Count{good}, maxCounts+1),
	} {
		got, err := report(t, counts...)
		if len(got) > 0 || status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), want) {
			t.Errorf("counted %d, with %v; want %q", len(got), err, want)
		}
	}
	if got, err := report(t, slices.Repeat([]*poolv1.Count{good}, maxCounts)...); len(got) != maxCounts {
		t.Errorf("at the limit, counted %d: %v", len(got), err)
	}
}

func TestAProxyCountsWhileItKeepsReporting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{})
		if _, err := s.ReportCounts(t.Context(), &poolv1.ReportCountsRequest{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(9 * time.Second)
		if reason := s.NotCounting(); reason != "" {
			t.Errorf("after 9 s: %s", reason)
		}
		time.Sleep(time.Second)
		if reason := s.NotCounting(); !strings.Contains(reason, "ReportCounts") {
			t.Errorf("after 10 s: %q", reason)
		}
	})
}

func FuzzReportCounts(f *testing.F) {
	seed, _ := proto.Marshal(&poolv1.Count{App: "web", Address: "10.0.0.7:80", Requests: 2, Errors: 1})
	f.Add(seed)
	f.Fuzz(func(t *testing.T, wire []byte) {
		count := &poolv1.Count{}
		if proto.Unmarshal(wire, count) != nil {
			return
		}
		if got, err := report(t, count); (err == nil) != (len(got) == 1) {
			t.Errorf("counted %q, with %v", got, err)
		}
	})
}
