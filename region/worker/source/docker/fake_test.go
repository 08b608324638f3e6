package docker

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/region/worker"
)

// object is a JSON object.
type object = map[string]any

// inspected returns testdata/inspect.json, which has the form of Docker's API reference, with
// changes. Each is a path and a value in JSON, such as `State.Status="paused"`.
func inspected(t testing.TB, changes ...string) object {
	t.Helper()
	text, err := os.ReadFile("testdata/inspect.json")
	must(t, err)
	var c object
	must(t, json.Unmarshal(text, &c))
	for _, change := range changes {
		path, text, _ := strings.Cut(change, "=")
		var value any
		must(t, json.Unmarshal([]byte(text), &value))
		keys, at := strings.Split(path, "."), c
		for _, key := range keys[:len(keys)-1] {
			at = at[key].(object)
		}
		at[keys[len(keys)-1]] = value
	}
	return c
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fake answers like Docker 29, in a bubble. The id of a container is "id-" and its name.
type fake struct {
	t *testing.T

	mu         sync.Mutex
	containers map[string]object
	images     map[string]object // their labels, by id or name
	answers    map[string]int    // a status for the inspection of a container; 0 means that it hangs
	past       []object          // events
	stream     *io.PipeWriter
	actions    []string // that the stream has asked for
	requests   int

	// Set before the first request.
	slow   time.Duration // of each inspection
	podman bool          // it answers like Podman 5.2 on a host without events
}

func newFake(t *testing.T) *fake {
	t.Cleanup(func() { time.Sleep(inspectWithin) }) // for the inspections that still run
	return &fake{t: t, containers: map[string]object{}, answers: map[string]int{}}
}

func (f *fake) source() worker.Source {
	s := newSource(Config{}, &client{host: "unix:///docker.sock", transport: f})
	return worker.Source{List: s.list, Watch: s.watch}
}

// start starts a container, without an event.
func (f *fake) start(name string, changes ...string) {
	time.Sleep(time.Second)
	c := inspected(f.t, append([]string{`Name="/` + name + `"`,
		`State.StartedAt="` + time.Now().Format(time.RFC3339Nano) + `"`}, changes...)...)
	f.change(func() { f.containers["id-"+name] = c })
}

func (f *fake) change(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

// send sends an event about a container, and waits until the source has read it.
func (f *fake) send(name, action, signal string) {
	time.Sleep(time.Millisecond)
	attributes := object{"name": name, "signal": signal}
	f.change(func() {
		labels, _ := f.containers["id-"+name]["Config"].(object)["Labels"].(object)
		maps.Copy(attributes, labels)
	})
	ev := object{"Type": "container", "Action": action, "timeNano": time.Now().UnixNano(),
		"Actor": object{"ID": "id-" + name, "Attributes": attributes}}
	if action == "connect" {
		ev["Type"], ev["Actor"] = "network", object{"ID": "7dc8", "Attributes": object{"container": "id-" + name}}
	}
	var stream *io.PipeWriter
	f.change(func() {
		f.past = append(f.past, ev)
		if slices.ContainsFunc(f.actions, func(a string) bool { return strings.HasPrefix(action, a) }) {
			stream = f.stream
		}
	})
	if stream != nil {
		must(f.t, json.NewEncoder(stream).Encode(ev))
	}
	synctest.Wait()
}

func (f *fake) RoundTrip(r *http.Request) (*http.Response, error) {
	var status int
	var body any
	f.change(func() { status, body = f.answer(r) })
	if strings.Contains(r.URL.Path, "/id-") {
		time.Sleep(f.slow)
	}
	if status == 0 {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	reader, ok := body.(io.ReadCloser)
	if !ok {
		text, _ := json.Marshal(body)
		reader = io.NopCloser(strings.NewReader(string(text)))
	}
	header := http.Header{"Api-Version": {"1.52"}}
	if f.podman {
		header.Set("Libpod-Api-Version", "5.2.0")
	}
	return &http.Response{StatusCode: status, Header: header, Body: reader}, nil
}

const networks = `[
	{"Name": "bridge", "Driver": "bridge", "IPAM": {"Config": [{"Subnet": "172.17.0.0/16"}, {"Subnet": "fd00::/64"}]}},
	{"Name": "routed", "Driver": "bridge", "IPAM": {"Config": [{"Subnet": "198.51.100.0/24"}]}},
	{"Name": "lan", "Driver": "macvlan", "IPAM": {"Config": [{"Subnet": "192.0.2.0/24"}]}},
	{"Name": "host", "Driver": "host", "IPAM": {"Config": null}}]`

func (f *fake) answer(r *http.Request) (int, any) {
	f.requests++
	path, current := strings.CutPrefix(r.URL.Path, "/v1.52")
	id := strings.TrimSuffix(strings.TrimPrefix(path, "/containers/"), "/json")
	image := f.images[strings.TrimPrefix(id, "/images/")]
	status, special := f.answers[id]
	switch {
	case path == "/_ping":
		return http.StatusOK, nil
	case f.podman && path == "/events":
		return 0, nil
	case f.podman && path == "/v4.0.0/libpod/containers/json":
		return http.StatusOK, f.list()
	case !current:
		return http.StatusBadRequest, object{"message": "client version is too old"}
	case path == "/events":
		return http.StatusOK, f.events(r)
	case path == "/containers/json":
		return http.StatusOK, f.list()
	case path == "/networks" && !special:
		return http.StatusOK, json.RawMessage(networks)
	case image != nil:
		return http.StatusOK, object{"Config": object{"Labels": image}}
	case special:
		if id == "id-removed" { // as Podman does
			f.answers[id] = http.StatusNotFound
		}
		return status, object{"message": "it is broken"}
	case f.containers[id] == nil:
		return http.StatusNotFound, object{"message": "No such container: " + id}
	}
	return http.StatusOK, f.containers[id]
}

func (f *fake) list() (all []object) {
	for id, c := range f.containers {
		name := c["Name"].(string)
		created, _ := time.Parse(time.RFC3339Nano, fmt.Sprint(c["Created"]))
		all = append(all, object{"Id": id, "Created": created.Unix(), "Names": []string{"/other/link", name},
			"State": c["State"].(object)["Status"], "Status": fmt.Sprintf("Up %d seconds", time.Now().Unix()),
			"Labels": c["Config"].(object)["Labels"], "Ports": listedPorts(c)})
	}
	return all
}

// listedPorts returns the published ports of a container as the list has them.
func listedPorts(c object) (ports []object) {
	for key, published := range c["NetworkSettings"].(object)["Ports"].(object) {
		_, protocol, _ := strings.Cut(key, "/")
		bindings, _ := published.([]any)
		for _, b := range bindings {
			number := json.Number(b.(object)["HostPort"].(string))
			ports = append(ports, object{"IP": b.(object)["HostIp"], "PublicPort": number, "Type": protocol})
		}
	}
	return ports
}

func (f *fake) events(r *http.Request) io.ReadCloser {
	if r.URL.Query().Has("until") {
		var past strings.Builder
		for _, ev := range f.past {
			_ = json.NewEncoder(&past).Encode(ev)
		}
		return io.NopCloser(strings.NewReader(past.String()))
	}
	var filters struct{ Event []string }
	_ = json.Unmarshal([]byte(r.URL.Query().Get("filters")), &filters)
	reader, writer := io.Pipe()
	f.stream, f.actions = writer, filters.Event
	go func() {
		<-r.Context().Done()
		writer.Close()
	}()
	return reader
}
