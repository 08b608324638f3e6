//go:build integration

package strangers

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// container publishes its port 8080 at a port of the host.
type container struct {
	name  string
	app   string // empty means that it has no label
	port  int
	fixed bool // the user has chosen the port
}

func (c container) labels() map[string]string {
	if c.app == "" {
		return nil
	}
	return map[string]string{"firebreak.app": c.app}
}

// engine has the part of Docker's API that the worker daemon reads.
type engine struct {
	events chan struct{} // closed and replaced when a container starts

	mu         sync.Mutex
	containers []container
}

type object = map[string]any

func serveEngine(t *testing.T, socket string, containers ...container) *engine {
	e := &engine{containers: containers, events: make(chan struct{})}
	mux := http.NewServeMux()
	mux.HandleFunc("/_ping", func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Api-Version", "1.45") })
	mux.HandleFunc("/v1.45/containers/json", e.list)
	mux.HandleFunc("/v1.45/containers/{id}/json", e.inspect)
	mux.HandleFunc("/v1.45/events", e.follow)
	listener, err := net.Listen("unix", socket)
	harness.Check(t, err)
	server := &http.Server{Handler: mux}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	return e
}

func (e *engine) start(c container) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.containers = append(e.containers, c)
	close(e.events)
	e.events = make(chan struct{})
}

func (e *engine) state() ([]container, <-chan struct{}) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.containers), e.events
}

func (e *engine) list(w http.ResponseWriter, _ *http.Request) {
	all, _ := e.state()
	var out []object
	for _, c := range all {
		out = append(out, object{
			"Id": c.name, "Names": []string{"/" + c.name}, "Labels": c.labels(), "State": "running",
			"Ports": []object{{"IP": "0.0.0.0", "PublicPort": c.port, "Type": "tcp"}},
		})
	}
	_ = json.NewEncoder(w).Encode(out)
}

func (e *engine) inspect(w http.ResponseWriter, r *http.Request) {
	all, _ := e.state()
	c := all[slices.IndexFunc(all, func(c container) bool { return c.name == r.PathValue("id") })]
	asked := ""
	if c.fixed {
		asked = strconv.Itoa(c.port)
	}
	_ = json.NewEncoder(w).Encode(object{
		"Id": c.name, "Name": "/" + c.name, "State": object{"Status": "running"}, "Config": object{"Labels": c.labels()},
		"HostConfig":      object{"PortBindings": object{"8080/tcp": []object{{"HostPort": asked}}}},
		"NetworkSettings": object{"Ports": object{"8080/tcp": []object{{"HostIp": "0.0.0.0", "HostPort": strconv.Itoa(c.port)}}}},
	})
}

func (e *engine) follow(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Has("until") {
		return
	}
	for sent := 0; ; {
		all, started := e.state()
		for _, c := range all[sent:] {
			labels, _ := json.Marshal(c.labels())
			fmt.Fprintf(w, `{"Type":"container","Action":"start","Actor":{"ID":%q,"Attributes":%s}}`+"\n", c.name, labels)
		}
		sent = len(all)
		_ = http.NewResponseController(w).Flush()
		select {
		case <-started:
		case <-r.Context().Done():
			return
		}
	}
}
