package router

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/control"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/history"
	"github.com/firebreak-dev/firebreak/router/overview"
)

func loadIdentity(t *testing.T) *identity.Source {
	t.Helper()
	a, err := identity.NewAuthority("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := a.Issue(identity.ID{Fleet: "test", Role: identity.Router, Name: "r1"}, nil, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	f := identity.Files{Cert: filepath.Join(dir, "cert"), Key: filepath.Join(dir, "key"), CA: filepath.Join(dir, "ca")}
	for path, data := range map[string][]byte{f.Cert: cert, f.Key: key, f.CA: a.CertPEM()} {
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s, err := identity.Load(f)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// Alerts use the snapshots, whether or not somebody looks at them.
func TestEachIsAskedFourTimesAMinuteUnlessSomebodyLooks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		switches, err := control.Open("", nil)
		if err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		c := newDirectoryCopy("test", func() directory.Instant {
			return directory.Instant{Wall: time.Now().UnixNano(), Mono: time.Since(start)}
		})
		s := &service{cfg: Config{Identity: loadIdentity(t)}, control: switches, directory: c, regions: newRegions(&regions{})}
		s.hub = idleHub(s)
		var asked atomic.Int64
		l := newMonitor(&monitor{service: s, targets: []string{"g1:1"}, changes: history.New(history.Config{}), dial: func(string) (*grpc.ClientConn, error) {
			asked.Add(1)
			return nil, errors.New("down")
		}})
		go func() { _ = l.run(t.Context()) }()
		time.Sleep(time.Hour)
		if n := asked.Swap(0); n < 230 || n > 250 {
			t.Errorf("asked %d times in an hour in which nobody looked", n)
		}
		first, err := l.Snapshot(t.Context(), 0)
		if err != nil || len(first.Fleet.Alarms) == 0 {
			t.Fatalf("%+v, %v; want an alarm about the global node", first, err)
		}
		time.Sleep(time.Hour)
		if n := asked.Load(); n < 230 || n > 250 {
			t.Errorf("asked %d times in the hour after one look", n)
		}
		if next, err := l.Snapshot(t.Context(), first.Number); err != nil || next.Number <= first.Number || time.Since(next.At) > roundEvery {
			t.Errorf("an hour later: %+v, %v", next, err)
		}
	})
}

func TestASuspectWhosePortRefusesIsGone(t *testing.T) {
	open, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer open.Close()
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	closed.Close()
	known := map[string]overview.Member{"busy": {GRPC: open.Addr().String()}, "killed": {GRPC: closed.Addr().String()}, "fresh": {GRPC: closed.Addr().String()}}
	members := []*regionv1.Member{{Node: "busy", State: "suspected"}, {Node: "killed", State: "suspected"}, {Node: "fresh", State: "alive"}, {Node: "unknown", State: "suspected"}}
	markRefused(t.Context(), network.Host{}, members, known)
	var got []string
	for _, m := range members {
		got = append(got, m.GetState())
	}
	if want := []string{"suspected", "dead", "alive", "suspected"}; !slices.Equal(got, want) {
		t.Errorf("states %q, want %q", got, want)
	}
}

// counting is a network that counts dialed connections.
type counting struct {
	network.Host
	dials atomic.Int64
}

func (c *counting) Dial(context.Context, string) (net.Conn, error) {
	c.dials.Add(1)
	return nil, syscall.ECONNREFUSED
}

func TestARegionOfSuspectsIsNotTriedWhole(t *testing.T) {
	known, members := map[string]overview.Member{}, []*regionv1.Member(nil)
	for i := range 1000 {
		name := fmt.Sprint("w", i)
		known[name] = overview.Member{GRPC: name + ":1"}
		members = append(members, &regionv1.Member{Node: name, State: "suspected"})
	}
	var n counting
	if markRefused(t.Context(), &n, members, known); n.dials.Load() != maxRefusedDials {
		t.Errorf("%d connections were tried", n.dials.Load())
	}
}
