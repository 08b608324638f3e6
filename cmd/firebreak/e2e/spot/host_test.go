//go:build integration

package spot

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/exectest"
	"github.com/firebreak-dev/firebreak/internal/lab/judge"
)

var apps = []fleet.App{"web", "api", "shop"}

// lease is an IP address that the cloud hands out again and again.
type lease struct {
	ip   string
	uses int
}

// host is one virtual machine.
type host struct {
	w            *world
	id           fleet.Worker // unique; its apps answer with it
	name, dir    string
	lease        *lease
	node, daemon *exectest.Process
	servers      []*http.Server
}

// boot starts a host on an empty disk, and runs its start-up script.
func (w *world) boot(number int, name string, l *lease) *host {
	id := fmt.Sprint("vm", number)
	h := &host{w: w, id: fleet.Worker(id), name: name, dir: filepath.Join(w.dir, id), lease: l}
	l.uses++
	w.run("join", w.token, "--files", "--name", name, "--address", l.ip, "--dir", h.dir)
	h.node = w.start(h.dir, "region")
	h.daemon = w.start(h.dir, "worker")
	for i, app := range apps {
		h.serve(app, 8000+(i+l.uses)%len(apps))
	}
	return h
}

// serve starts an app, and then writes its service file.
func (h *host) serve(app fleet.App, port int) {
	listener, err := net.Listen("tcp", fmt.Sprint(h.lease.ip, ":", port))
	h.w.must(err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		judge.Machine{App: app, Region: region, Worker: h.id}.Identify(w.Header())
		body, _ := io.ReadAll(r.Body) // the judge notices a short echo
		_, _ = w.Write(body)
	})}
	go server.Serve(listener)
	h.w.t.Cleanup(func() { _ = server.Close() })
	h.servers = append(h.servers, server)
	h.w.write(filepath.Join(h.dir, "services", string(app)+".toml"), fmt.Sprintf("app = %q\nport = %d\ncheck = 'http:/'\n", app, port))
}

// shutDown stops everything in the order of the systemd units.
func (h *host) shutDown() {
	h.w.run("hook", "shutdown", "-c", filepath.Join(h.dir, "worker.toml"))
	for _, server := range h.servers {
		h.w.must(server.Shutdown(h.w.t.Context()))
	}
	for _, p := range []*exectest.Process{h.daemon, h.node} {
		h.w.must(p.Signal(syscall.SIGTERM))
		if code := p.Wait(time.Minute); code != 0 {
			h.w.t.Errorf("a process of %s exits with %d:%s", h.id, code, p.Tail())
		}
	}
}

// death is the time in which the apps of a host were cut off.
type death struct{ from, to time.Time }

// kill ends the node first, so that it can tell nobody.
func (h *host) kill() death {
	h.node.Kill()
	h.daemon.Kill()
	from := time.Now()
	for _, server := range h.servers {
		h.w.must(server.Close())
	}
	return death{from, time.Now()}
}

// awaitNoticed waits until nginx has an address at most as a backup. It stands for the time in which a
// cloud frees an address and boots a host, which is longer than the seconds in which peers notice a death.
func (w *world) awaitNoticed(l *lease) {
	primary := regexp.MustCompile(`server ` + regexp.QuoteMeta(l.ip) + `:\d+( weight=\d+)?;`)
	quickly.Until(w.t, l.ip+" is free", func() error {
		if line := primary.FindString(w.read(w.proxyFile)); line != "" {
			return errors.New("nginx has " + line)
		}
		return nil
	})
}
