//go:build integration

package sources

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/testkit/external/hashitest"
	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/source/consul"
)

const registerService = "/v1/agent/service/register"

func TestConsulServicesAreFollowedWithoutServers(t *testing.T) {
	w := newWorld(t)
	socket := "unix://" + w.path("consul.sock")
	agent := w.consulAgent(false, hashitest.Object{"addresses": hashitest.Object{"http": "127.0.0.1 " + socket}})
	agent.Start()
	f := w.follow(consul.New(consul.Config{Address: socket}))

	agent.Do("PUT", registerService, `{"ID": "web-1", "Name": "web", "Address": "localhost", "Port": 8080,
		"Tags": ["v2", "blue", "firebreak.enable=true"], "Meta": {"team": "shop", "firebreak-service": "api"},
		"Weights": {"Passing": 10, "Warning": 2}, "Connect": {"SidecarService": {}},
		"Check": {"CheckID": "beat", "Name": "beat", "TTL": "1h", "Status": "passing"}}`)
	got := f.await("web running passing")[0]
	got.Addresses = got.Addresses[:1] // some machines also have ::1
	want := worker.Machine{
		ID: "web-1", App: "web", Addresses: []string{"127.0.0.1"},
		Services: []worker.Service{{Name: "api", Port: 8080}},
		Metadata: `{"team":"shop"}`, Weight: new(10), Tags: []string{"blue", "v2"},
		Health: worker.Passing, Result: "all checks pass",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}

	agent.Do("PUT", "/v1/agent/check/warn/beat?note=slow", "")
	got = f.await("web running warning")[0]
	if *got.Weight != 2 || got.Result != "beat warns" || got.Output != "slow" {
		t.Errorf("with a warning, the machine is %+v", got)
	}
	for _, step := range []struct{ path, body, want string }{
		{"check/fail/beat", "", "web running failing"}, // without output, like a check that has not run
		{"check/pass/beat", "", "web running passing"},
		{"check/register", `{"ID": "disk", "Name": "disk", "TTL": "1h", "Status": "warning"}`, "web running warning"},
		{"maintenance?enable=true", "", "web stopping warning"},
		{"maintenance?enable=false", "", "web running warning"},
		{"service/maintenance/web-1?enable=true", "", "web stopping warning"},
		{"service/deregister/web-1", "", ""},
	} {
		agent.Do("PUT", "/v1/agent/"+step.path, step.body)
		f.await(step.want)
	}
}

func TestConsulChecksArePendingAfterARestart(t *testing.T) {
	w := newWorld(t)
	agent := w.consulAgent(false, nil)
	agent.Start()
	f := w.follow(consul.New(consul.Config{Address: agent.Address}))
	// Consul runs a check first at a random time within its interval.
	agent.Do("PUT", registerService, fmt.Sprintf(
		`{"Name": "a", "Port": 1, "Check": {"TCP": %q, "Interval": "10000h", "Status": "passing"}}`, agent.Address))
	agent.Do("PUT", registerService, `{"Name": "b", "Port": 2, "Check": {"TTL": "1h", "Status": "passing"}}`)
	f.await("a running passing, b running passing")
	agent.Stop()
	f.awaitError("start the agent")
	agent.Start()
	f.await("a running pending, b running pending")
	agent.Do("PUT", "/v1/agent/check/fail/service:b?note=broken", "")
	f.await("a running pending, b running failing")
}

func TestConsulReloadsWithoutAGap(t *testing.T) {
	w := newWorld(t)
	agent := w.consulAgent(false, nil)
	agent.Start()
	for n := range 20 {
		agent.Do("PUT", registerService, fmt.Sprintf(`{"Name": "m%d", "Port": 1, "Check": {"TTL": "1h"}}`, n))
		// Without output, the check would count as pending whenever the source opens a new connection.
		agent.Do("PUT", fmt.Sprintf("/v1/agent/check/fail/service:m%d?note=broken", n), "")
	}
	source, err := consul.New(consul.Config{Address: agent.Address})
	w.must(err)
	want, err := source.List(t.Context())
	w.must(err)
	if strings.Count(summary(want), "running failing") != 20 {
		t.Fatalf("before the reloads: %q", summary(want))
	}
	for range 5 {
		reloaded := make(chan struct{})
		go func() {
			defer close(reloaded)
			agent.Do("PUT", "/v1/agent/reload", "")
		}()
		for done := false; !done; {
			select {
			case <-reloaded:
				done = true
			default:
			}
			if got, err := source.List(t.Context()); err != nil || summary(got) != summary(want) {
				t.Errorf("during a reload: %q, %v", summary(got), err)
			}
		}
	}
}

func TestConsulTokensThatHideServicesAreErrors(t *testing.T) {
	w := newWorld(t)
	agent := w.consulAgent(true, hashitest.Object{"acl": hashitest.Object{
		"enabled": true, "default_policy": "deny", "tokens": hashitest.Object{"master": "root", "agent": "root"},
	}})
	agent.Token = "root"
	agent.Start()
	agent.Await("/v1/acl/token/self", "")
	agent.Do("PUT", registerService, `{"Name": "web", "Port": 8080}`)
	token := func(resources ...string) string {
		var rules string
		for _, resource := range resources {
			rules += resource + `_prefix "" { policy = "read" }` + "\n"
		}
		policy := strings.Join(resources, "-")
		agent.Do("PUT", "/v1/acl/policy", fmt.Sprintf(`{"Name": %q, "Rules": %q}`, policy, rules))
		return agent.Field("SecretID", "PUT", "/v1/acl/token", fmt.Sprintf(`{"Policies": [{"Name": %q}]}`, policy))
	}

	anonymous, err := consul.New(consul.Config{Address: agent.Address})
	w.must(err)
	if _, err := anonymous.List(t.Context()); err == nil || !strings.Contains(err.Error(), "set the key 'token_file'") {
		t.Errorf("without a token: %v", err)
	}
	f := w.follow(consul.New(consul.Config{Address: agent.Address, TokenFile: w.write("token", "unknown\n")}))
	f.awaitError("ACL not found")
	w.write("token", token("agent", "node"))
	f.awaitError("Permission denied")
	w.write("token", token("agent", "node", "service")+"\r\n")
	f.await("web running unchecked")
	if seen := f.seen(); slices.Contains(seen, "") {
		t.Errorf("the lists were %q", seen)
	}
}
