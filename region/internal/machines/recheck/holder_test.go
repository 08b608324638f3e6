package recheck

import (
	"context"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

func TestAClosedPortCountsUntilItsCheckHasHadTimeToFail(t *testing.T) {
	for name, c := range map[string]struct {
		metadata string
		gap      time.Duration // between two listeners
	}{
		"here, taken at once": {"", 0},
		"on another host":     {`{"firebreak":{"fixed":true}}`, 2 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			at := &net.TCPAddr{IP: net.ParseIP(loopback.Host())}
			listen := func() *net.TCPListener {
				l, err := net.ListenTCP("tcp", at)
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { l.Close() })
				at = l.Addr().(*net.TCPAddr)
				return l
			}
			first := listen()
			row := &regionv1.Machine{Addresses: []string{at.IP.String()}, Services: []*regionv1.Service{{Port: uint32(at.Port)}}, Metadata: c.metadata}
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			reports := make(chan bool, 10)
			go FollowPorts(ctx, row, check.Check{Interval: 10 * time.Second, Failures: 3}, 1, func(closed bool) { reports <- closed })
			after := func(d time.Duration, want ...bool) {
				t.Helper()
				time.Sleep(d)
				synctest.Wait()
				var got []bool
				for len(reports) > 0 {
					got = append(got, <-reports)
				}
				if !slices.Equal(got, want) {
					t.Errorf("%s: after %v more: %v, want %v", name, d, got, want)
				}
			}
			after(5 * time.Second)
			first.Close()
			time.Sleep(c.gap)
			listen()
			after(2*time.Second, true)
			after(85 * time.Second)
			after(10*time.Second, false)
		})
	}
}
