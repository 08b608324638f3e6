package nomad

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/agent"
)

// The tests with the real Nomad are in cmd/firebreak/e2e/traffic/sources.

// The answers about one allocation, as Nomad gives them, without the fields that are not used.
const (
	allocationJSON = `{"ID": "0123456789", "Namespace": "default", "TaskGroup": "g",
		"DesiredStatus": "run", "ClientStatus": "running", "ModifyIndex": 5,
		"TaskStates": {"app": {"State": "running", "StartedAt": "1970-01-01T00:01:40Z"}, "setup": {"State": "dead"}},
		"Job": {"TaskGroups": [{"Name": "other"}, {"Name": "g",
			"Services": [
				{"Name": "${JOB}", "PortLabel": "http", "Provider": "nomad", "Checks": [
					{"Name": "service: \"${JOB}\" check", "Interval": 10000000000},
					{"Name": "ready", "Interval": 10000000000}]},
				{"Name": "mesh", "Provider": "consul"}],
			"Tasks": [{"Name": "setup", "Lifecycle": {}}, {"Name": "app", "Config": {"image": "web:1"}}]}]}}`
	servicesJSON = `[{"ID": "_nomad-task-0123456789-group-g-web-http", "ServiceName": "web", "Port": 80}]`
	resultsJSON  = `{
		"1": {"Service": "web", "Check": "service: \"web\" check", "Status": "success", "Timestamp": 100},
		"2": {"Service": "web", "Check": "ready", "Mode": "readiness", "Status": "success", "Timestamp": 100}}`
)

// entryOf returns the entry of these answers, or nil if they are invalid or there is none.
func entryOf(allocationText, servicesText, resultsText string) *entry {
	var a allocation
	var services []service
	var v view
	if json.Unmarshal([]byte(allocationText), &a) != nil || json.Unmarshal([]byte(servicesText), &services) != nil {
		return nil
	}
	v.update([]allocation{a})
	e := v.entries[a.ID]
	if e == nil || json.Unmarshal([]byte(resultsText), &e.results) != nil {
		return nil
	}
	e.setServices(services)
	return e
}

func summary(t *testing.T, e *entry) string {
	if e == nil {
		return ""
	}
	var lines []string
	for _, m := range new(source).converter.Machines(t.Context(), e.describe()) {
		state := []string{worker.Running: "runs", worker.Starting: "starts", worker.Stopping: "stops", worker.Terminating: "terminates"}[m.State]
		lines = append(lines, fmt.Sprintf("%s %s %s %s%s: %s", m.ID, m.App, m.Image, state, m.Boot, m.Result))
	}
	return strings.Join(lines, "; ")
}

func TestTheViewOfAFormerNodeIsNotListed(t *testing.T) {
	var node atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/agent/self" {
			fmt.Fprintf(w, `{"stats": {"client": {"node_id": "n%d"}}}`, node.Load())
		} else {
			fmt.Fprint(w, "[]")
		}
	}))
	defer server.Close()
	source, err := New(Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	var before, after error
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_ = source.Watch(ctx, func() {
		_, before = source.List(ctx)
		node.Add(1)
		_, after = source.List(ctx)
		cancel()
	})
	if before != nil || !errors.Is(after, errNewNode) {
		t.Errorf("the error is %v before the restart, and %v after it", before, after)
	}
}

func TestAnAllocationIsDescribed(t *testing.T) {
	const web = "web-01234567 web web:1 "
	for _, c := range []struct{ old, new, want string }{
		{"unchanged", "", web + "runs: all checks pass"},
		{`"default"`, `"shop"`, "web-01234567 web-shop web:1 runs: all checks pass"},
		{`"run"`, `"stop"`, web + "terminates: all checks pass"}, // it is still registered
		{`"ClientStatus": "running"`, `"ClientStatus": "complete"`, ""},
		{`"State": "running"`, `"State": "pending"`, web + "runs: all checks pass"},
		{`"State": "running"`, `"State": "dead"`, web + "runs: all checks pass"},
		{`"State": "running"`, `"State": "running", "Restarts": 2`, web + "runs: all checks pass"},
		{`"readiness", "Status": "success"`, `"readiness", "Status": "failure"`, web + "runs: ready fails"},
		{`"readiness", "Status": "success"`, `"readiness", "Status": "pending"`, web + "runs: ready has no result yet"},
		{`"web", "Check": "ready"`, `"other", "Check": "ready"`, web + "runs: ready has no result yet"},
		{
			`"mesh", "Provider": "consul"`, `"web", "PortLabel": "admin", "Provider": "nomad"`,
			"web-01234567-group-g-http web web:1 runs: all checks pass",
		},
	} {
		edit := strings.NewReplacer(c.old, c.new).Replace
		if got := summary(t, entryOf(edit(allocationJSON), servicesJSON, edit(resultsJSON))); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.new, got, c.want)
		}
	}
}

func TestOnlyAServiceWithoutACheckFollowsItsTasks(t *testing.T) {
	for _, c := range []struct{ meta, task, want string }{
		{`{}`, `"State": "running"`, "runs"},
		{`{}`, `"State": "pending"`, "starts"},
		{`{}`, `"State": "dead"`, "stops"},
		{`{}`, `"State": "running", "Restarts": 2`, "runs2"},
		{`{"firebreak-check": "tcp"}`, `"State": "pending", "Restarts": 2`, "runs"},
	} {
		edit := strings.NewReplacer(`"Checks"`, `"Meta": `+c.meta+`, "Unused"`, `"State": "running"`, c.task).Replace
		if got := summary(t, entryOf(edit(allocationJSON), servicesJSON, "{}")); got != "web-01234567 web web:1 "+c.want+": " {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestVariablesInMetaAreFilledInOrReported(t *testing.T) {
	for _, c := range []struct{ meta, metadata, ignored, err string }{
		{meta: `"a": "${NOMAD_HOST_PORT_my_port}/${NOMAD_PORT_my_port}"`, metadata: `{"a":"2001/90"}`},
		{meta: `"${NOMAD_META_TEAM}": "${NOMAD_ALLOC_INDEX} ${NOMAD_ADDR_my_port}"`, metadata: `{"shop":"3 [2001:db8::1]:2001"}`},
		{meta: `"a": "${attr.cpu.arch}", "b": "${NOMAD_GROUP_NAME}"`, metadata: `{"b":"g"}`, ignored: "${attr.cpu.arch}"},
		{meta: `"firebreak-weight": "${NOMAD_ALLOC_INDEX}"`},
		{meta: `"firebreak-enable": "${meta.public}"`, err: "firebreak-enable"},
	} {
		edit := strings.NewReplacer(`"Checks"`, `"Meta": {`+c.meta+`}, "Checks"`, `"Job": {`, `"Name": "j[1].g[3]",
			"AllocatedResources": {"Shared": {"Ports": [{"Label": "my-port", "Value": 2001, "To": 90, "HostIP": "2001:db8::1"}]}},
			"Job": {"Meta": {"team": "shop"}, `).Replace
		m := new(source).converter.Machines(t.Context(), entryOf(edit(allocationJSON), servicesJSON, resultsJSON).describe())[0]
		if m.Metadata != c.metadata || !strings.Contains(m.Ignored, c.ignored) || (m.Ignored == "") != (c.ignored == "") ||
			!strings.Contains(fmt.Sprint(m.Err), cmp.Or(c.err, "<nil>")) {
			t.Errorf("%s: got %+v", c.meta, m)
		}
	}
}

func TestAPortYieldsTheNameHTTPToAnotherOfItsApp(t *testing.T) {
	for twin, want := range map[string]string{
		`"Name": "web", "PortLabel": "http"`:                                        "metrics",
		`"Name": "web", "PortLabel": "main", "Meta": {"firebreak-service": "http"}`: "metrics",
		`"Name": "web", "PortLabel": "main"`:                                        "http, refused",
		`"Name": "web", "PortLabel": "metrics"`:                                     "http",
		`"Name": "api", "PortLabel": "http"`:                                        "http",
		`"Name": "web", "PortLabel": "http", "Meta": {"firebreak-service": "old"}`:  "http",
		`"Name": "web", "PortLabel": "http", "Meta": {"firebreak-app": "api"}`:      "http",
		`"Name": "web", "PortLabel": "http", "Meta": {"firebreak-enable": "false"}`: "http",
	} {
		edit := strings.NewReplacer(`"PortLabel": "http"`, `"PortLabel": "metrics"`, "web-http", "web-metrics",
			`"Name": "mesh", "Provider": "consul"`, twin+`, "Provider": "nomad"`).Replace
		e := entryOf(edit(allocationJSON), edit(servicesJSON), resultsJSON) // the twin is not registered yet
		m := new(source).converter.Machines(t.Context(), e.describe())[0]
		got := m.Services[0].Name
		if m.Err != nil {
			got += ", refused"
		}
		if got != want {
			t.Errorf("beside %s: got %s, want %s", twin, got, want)
		}
	}
}

func TestAStoppedAllocationIsReadOftenWhileItIsRegistered(t *testing.T) {
	e := entryOf(strings.Replace(allocationJSON, `"run"`, `"stop"`, 1), servicesJSON, resultsJSON)
	during := e.longestServicesPause()
	e.setServices(nil)
	if after := e.longestServicesPause(); during != stoppingServicesPause || after != lastServicesPause {
		t.Errorf("the longest pause is %v, and then %v", during, after)
	}
}

func TestADeregisteredServiceIsStoppingWhileItsJobHasIt(t *testing.T) {
	e := entryOf(allocationJSON, servicesJSON, resultsJSON)
	e.setServices(nil)
	if got := summary(t, e); !strings.Contains(got, "stops") {
		t.Errorf("got %q", got)
	}
	e.blocks = nil
	if e.setServices(nil); summary(t, e) != "" {
		t.Errorf("without its block: %q", summary(t, e))
	}
}

func TestResultsAreReadWhenTheyAreDue(t *testing.T) {
	for _, c := range []struct {
		status string
		now    int64
		want   time.Duration
	}{
		{"success", 101, 10 * time.Second},
		{"success", 111, pauseWhileHealthy},
		{"failure", 101, 9 * time.Second},
		{"failure", 110, pauseUntilHealthy},
		{"failure", 111, pauseUntilHealthy},
		{"failure", 113, 500 * time.Millisecond},
		{"success", 3700, time.Second},
		{"pending", 3700, time.Second},
		{"pending", 101, 4 * time.Second},
		{"success", 5, 11 * time.Second}, // the clock went back
	} {
		e := entryOf(allocationJSON, servicesJSON, strings.ReplaceAll(resultsJSON, "success", c.status))
		now := time.Unix(c.now, 0)
		if got := e.nextResult(now).Sub(now); got != c.want {
			t.Errorf("%+v: the next read is in %v", c, got)
		}
	}
}

func TestAnHourAtRestCostsFewRequests(t *testing.T) {
	var clock, toServers, toClient atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/services") {
			toServers.Add(1)
			fmt.Fprint(w, servicesJSON)
			return
		}
		toClient.Add(1)
		fmt.Fprint(w, strings.ReplaceAll(resultsJSON, "100", fmt.Sprint(clock.Load()/10*10)))
	}))
	defer server.Close()
	client, err := agent.New(program, agent.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	v, changes := view{agent: client}, 0
	var a allocation
	if err := json.Unmarshal([]byte(allocationJSON), &a); err != nil {
		t.Fatal(err)
	}
	for now := time.Unix(1000, 0); now.Unix() < 1000+3600; now = now.Add(v.pause(now)) {
		clock.Store(now.Unix())
		v.update([]allocation{a}) // as after a change of another allocation
		differs, err := v.refresh(t.Context(), now)
		if err != nil {
			t.Fatal(err)
		}
		if differs {
			changes++
		}
	}
	if changes != 1 || toServers.Load() > 20 || toClient.Load() > 360+20 {
		t.Errorf("%d changes, %d requests to the servers and %d to the client",
			changes, toServers.Load(), toClient.Load())
	}
}

func TestListWorksWithoutWatchAndRefusesAServer(t *testing.T) {
	wants := map[string]string{`{"client": {"node_id": "n1"}}`: "web-01234567", `{}`: "not a Nomad client"}
	for self, want := range wants {
		answers := map[string]string{
			"/v1/agent/self": `{"stats": ` + self + `}`, "/v1/node/n1/allocations": "[" + allocationJSON + "]",
			"/v1/services": "[]", "/v1/allocation/0123456789/services": servicesJSON,
		}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if answers[r.URL.Path] == "" {
				w.WriteHeader(http.StatusNotFound) // the client does not have the allocation yet
			}
			fmt.Fprint(w, answers[r.URL.Path])
		}))
		defer server.Close()
		source, err := New(Config{Address: server.URL})
		if err != nil {
			t.Fatal(err)
		}
		if !source.Verify {
			t.Error("the source does not ask the daemon to verify its machines")
		}
		if got := fmt.Sprint(source.List(t.Context())); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func FuzzAnyAnswersAreDescribed(f *testing.F) {
	f.Add(allocationJSON, servicesJSON, resultsJSON)
	f.Fuzz(func(t *testing.T, allocation, services, results string) {
		if e, now := entryOf(allocation, services, results), time.Unix(100, 0); e != nil {
			if len(e.describe()) != len(e.instances) || !e.nextResult(now).After(now) {
				t.Errorf("%+v", e)
			}
		}
	})
}

func TestTwoPortsOfOneNameAreRefusedUntilOneIsChosen(t *testing.T) {
	for tag, want := range map[string]string{"blue": "with firebreak.service=http", "firebreak.service=http": "<nil>"} {
		edit := strings.NewReplacer("web-http", "web-main",
			`"PortLabel": "http"`, `"PortLabel": "main", "Meta": {"firebreak-route": "a.example"}, "Tags": ["`+tag+`"]`,
			`"Name": "mesh", "Provider": "consul"`, `"Name": "web", "PortLabel": "admin", "Provider": "nomad"`).Replace
		m := new(source).converter.Machines(t.Context(), entryOf(edit(allocationJSON), edit(servicesJSON), resultsJSON).describe())[0]
		if !strings.Contains(fmt.Sprint(m.Err), want) {
			t.Errorf("with the tag %s: got %+v", tag, m)
		}
	}
}

func TestTheOutputOfAFailedHTTPCheckStartsWithItsStatus(t *testing.T) {
	e := &entry{results: map[string]result{"1": {Service: "web", Check: "up", Status: "failure", StatusCode: 503, Output: "body"}}}
	in := instance{service: service{ServiceName: "web"}, block: block{Checks: []checkBlock{{Name: "up"}}}}
	if got := e.checks(in)[0].Output; got != "HTTP 503: body" {
		t.Errorf("the output is %q", got)
	}
}

func TestANameThatAnotherNamespaceCouldGiveHasAnOrigin(t *testing.T) {
	for _, c := range []struct{ namespace, name, meta, want string }{
		{"default", "web", `{}`, "web "},
		{"staging", "web", `{}`, "web-staging web.staging"},
		{"default", "web-staging", `{}`, "web-staging web-staging.default"},
		{"staging", "web", `{"firebreak-app": "web-staging"}`, "web-staging "},
	} {
		edit := strings.NewReplacer(`"default"`, `"`+c.namespace+`"`, `"web"`, `"`+c.name+`"`, "-web-", "-"+c.name+"-",
			`"Checks"`, `"Meta": `+c.meta+`, "Checks"`).Replace
		m := new(source).converter.Machines(t.Context(), entryOf(edit(allocationJSON), edit(servicesJSON), "{}").describe())[0]
		if got := m.App + " " + m.Origin; got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
