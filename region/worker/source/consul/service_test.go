package consul

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/firebreak-dev/firebreak/region/worker"
)

// describe returns the machine of a service at an agent that advertises an address.
func describe(t *testing.T, open func(Config) (worker.Source, error), advertised, fields string) worker.Machine {
	t.Helper()
	return describeWithChecks(t, open, advertised, fields, "{}")
}

func describeWithChecks(t *testing.T, open func(Config) (worker.Source, error), advertised, fields, checks string) worker.Machine {
	t.Helper()
	answers := map[string]string{
		"/v1/agent/self": fmt.Sprintf(`{"Member": {"Addr": %q}}`, advertised),
		servicesPath:     `{"a": {"Service": "web", ` + fields + `}}`,
		checksPath:       checks,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, answers[r.URL.Path])
	}))
	defer server.Close()
	source, err := open(Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	machines, err := source.List(t.Context())
	if err != nil || len(machines) != 1 || !source.Verify {
		t.Fatalf("got %+v, %v; Verify is %v", machines, err, source.Verify)
	}
	return machines[0]
}

func TestAServiceWithoutAnAddressGetsTheAgents(t *testing.T) {
	for _, c := range []struct {
		open                func(Config) (worker.Source, error)
		advertised, address string
		want                string // the addresses, and whether it ends with a boot
	}{
		{New, "203.0.113.11", "", "[203.0.113.11] true"},
		{New, "2001:db8::11", "", "[2001:db8::11] true"},
		{New, "127.0.0.1", "", "[] true"},
		{New, "::1", "", "[] true"},
		{New, "203.0.113.11", "203.0.113.12", "[203.0.113.12] false"},
		{New, "203.0.113.11", "127.0.0.1", "[127.0.0.1] true"},
		{NewAtHostAddress, "203.0.113.11", "", "[] true"},
		{NewAtHostAddress, "203.0.113.11", "203.0.113.12", "[203.0.113.12] false"},
	} {
		m := describe(t, c.open, c.advertised, fmt.Sprintf(`"Address": %q`, c.address))
		if got := fmt.Sprint(m.Addresses, !m.Fixed); got != c.want {
			t.Errorf("%q at the agent %s: got %s, want %s", c.address, c.advertised, got, c.want)
		}
	}
}

func TestEachNamedPortIsAService(t *testing.T) {
	const grpc = `"Ports": [{"Name": "grpc", "Port": 9090}, `
	const web = grpc + `{"Name": "web", "Port": 80, "Default": true}]`
	for fields, want := range map[string]string{
		`"Port": 0`:  "[]",
		`"Port": 80`: "[{http 80 }]",
		grpc + `{"Name": "http", "Port": 80, "Default": true}]`: "[{http 80 } {grpc 9090 }]",
		web:                  "[{http 80 } {web 80 } {grpc 9090 }]",
		web + `, "Port": 80`: "[{http 80 } {web 80 } {grpc 9090 }]",
		web + `, "Meta": {"firebreak-service": "web"}`: "[{web 80 } {grpc 9090 }]",
	} {
		if got := fmt.Sprint(describe(t, New, "127.0.0.1", fields).Services); got != want {
			t.Errorf("%s: got %s, want %s", fields, got, want)
		}
	}
}

func TestTheChecksOfTheNodeCountForEachService(t *testing.T) {
	withCheck := func(id, status string) worker.Machine {
		checks := fmt.Sprintf(`{%[1]q: {"CheckID": %[1]q, "Status": %[2]q, "Output": "text"}}`, id, status)
		return describeWithChecks(t, New, "203.0.113.11", `"Port": 80`, checks)
	}
	if m := withCheck("disk", "passing"); m.Health != worker.Passing || m.State == worker.Stopping {
		t.Errorf("with a passing check: %+v", m)
	}
	if m := withCheck("disk", "critical"); m.Health != worker.Failing {
		t.Errorf("with a critical check: %+v", m)
	}
	if m := withCheck("_node_maintenance", "critical"); m.State != worker.Stopping {
		t.Errorf("in maintenance: %+v", m)
	}
}

func TestAConnectNativeServiceMustOptIn(t *testing.T) {
	const native = `"Port": 80, "Connect": {"Native": true}`
	for fields, published := range map[string]bool{
		native: false,
		native + `, "Tags": ["firebreak.enable=true"]`:        true,
		native + `, "Meta": {"firebreak-route": "a.example"}`: true,
		`"Port": 80, "Connect": {}`:                           true,
	} {
		if m := describe(t, New, "127.0.0.1", fields); errors.Is(m.Err, worker.ErrDisabled) == published {
			t.Errorf("%s: got %v", fields, m.Err)
		}
	}
}
