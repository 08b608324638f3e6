package docker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/shortdir"
)

// units returns what showUnits does.
func units(listen, socketState, serviceState string) string {
	return fmt.Sprintf("Listen=[::]:2375 (Stream)\nListen=%s (Stream)\nActiveState=%s\n\nActiveState=%s\n",
		listen, socketState, serviceState)
}

// socketFile returns the path of a new file, which stands for a socket.
func socketFile(t *testing.T) string {
	path := filepath.Join(shortdir.New(t), "socket")
	must(t, os.WriteFile(path, nil, 0o600))
	return path
}

func TestOnlyDockersOwnSocketUnitForbidsAConnection(t *testing.T) {
	docker, other := socketFile(t), socketFile(t)
	must(t, os.Symlink(docker, docker+".link"))
	must(t, os.Symlink(other, other+".link"))
	for name, c := range map[string]struct {
		units, socket string
		want          bool
	}{
		"stopped":              {units(docker, "active", "inactive"), docker, true},
		"stopping":             {units(docker, "active", "deactivating"), docker, true},
		"starting":             {units(docker, "active", "activating"), docker, true},
		"failed":               {units(docker, "active", "failed"), docker, true},
		"through a link":       {units(docker, "active", "inactive"), docker + ".link", true},
		"running":              {units(docker, "active", "active"), docker, false},
		"reloading":            {units(docker, "active", "reloading"), docker, false},
		"started without unit": {units(docker, "inactive", "inactive"), docker, false},
		"Podman or rootless":   {units(docker, "active", "inactive"), other, false},
		"podman-docker":        {units(other+".link", "active", "inactive"), other + ".link", false},
		"no such units":        {"ActiveState=inactive\n\nActiveState=inactive\n", docker, false},
		"in a chroot":          {"", docker, false},
	} {
		if got := wouldStart(c.units, c.socket); got != c.want {
			t.Errorf("%s: a connection would start Docker: %v, want %v", name, got, c.want)
		}
	}
}

func TestAStoppedDockerGetsNoConnection(t *testing.T) {
	dir, err := os.MkdirTemp("", "docker") // t.TempDir can be too long for a socket
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	path := filepath.Join(dir, "socket")
	listener, err := net.Listen("unix", path)
	must(t, err)
	var requests atomic.Int32
	server := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.Header().Set("Api-Version", "1.52")
	})}
	server.SetKeepAlivesEnabled(false)
	go server.Serve(listener)
	defer server.Close()

	c, err := newClient("unix://" + path)
	must(t, err)
	for _, step := range []struct {
		state string // empty means that systemd does not answer
		want  error
	}{
		{"", nil}, {"active", nil}, {"deactivating", errStopped}, {"inactive", errStopped}, {"", errStopped}, {"active", nil},
	} {
		c.activation.show = func(context.Context) (string, error) {
			if step.state == "" {
				return "", errors.New("no bus")
			}
			return units(path, "active", step.state), nil
		}
		_, err := c.connect(t.Context())
		if connected := requests.Swap(0) > 0; err != step.want || connected != (step.want == nil) {
			t.Errorf("%q: connected: %v; got the error %v, want %v", step.state, connected, err, step.want)
		}
	}
}

// guarded asks an activation before each request, as the real transport does before it connects.
type guarded struct {
	*activation
	*fake
}

func (g guarded) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := g.allow(r.Context()); err != nil {
		return nil, err
	}
	return g.fake.RoundTrip(r)
}

func TestWatchReportsAStoppedDockerAndThenWaitsForIt(t *testing.T) {
	path := socketFile(t)
	synctest.Test(t, func(t *testing.T) {
		const stoppedFor = awaitFor + 2500*time.Millisecond
		began := time.Now()
		a := &activation{socket: path, show: func(context.Context) (string, error) {
			if time.Since(began) < stoppedFor {
				return units(path, "active", "inactive"), nil
			}
			return units(path, "active", "active"), nil
		}}
		s := newSource(Config{}, &client{transport: guarded{a, newFake(t)}, activation: a})
		for _, want := range []time.Duration{0, awaitFor} {
			if err := s.watch(t.Context(), func() {}); err != errStopped || time.Since(began) != want {
				t.Errorf("got %v after %v, want errStopped after %v", err, time.Since(began), want)
			}
		}
		ctx, changed := context.WithCancel(t.Context())
		_ = s.watch(ctx, changed)
		if late := time.Since(began) - stoppedFor; late < 0 || late > time.Second {
			t.Errorf("the watch began %v after Docker's start", late)
		}
	})
}
