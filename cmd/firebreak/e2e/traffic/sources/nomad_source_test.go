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
	"github.com/firebreak-dev/firebreak/region/worker/source/nomad"
)

// One cluster serves all steps, because its start costs the most.
func TestNomadAllocationsAreFollowed(t *testing.T) {
	w := newWorld(t)
	s := newNomad(w, hashitest.Object{"acl": hashitest.Object{"enabled": true}})
	s.server.Token = s.server.Field("SecretID", "POST", "/v1/acl/bootstrap", "")
	s.start()

	t.Log("A token that cannot read all namespaces is an error, not an empty list.")
	f := w.follow(nomad.New(nomad.Config{Address: s.client.Address, TokenFile: w.write("token", s.token("default"))}))
	f.awaitError(`namespace "*"`)
	w.write("token", s.token("*"))
	f.await("")

	t.Log("A service of a task has its tags, metadata and weight. Its namespace is part of its app.")
	s.server.Do("POST", "/v1/namespace/shop", `{"Name": "shop"}`)
	job := nomadJob{name: "web", port: w.port(), top: `namespace = "shop"`}
	job.task = "shutdown_delay = \"5s\"\n" + s.service("web-${NOMAD_ALLOC_INDEX}", `tags = ["blue"]
		meta { team = "shop" }
		weights { passing = 5 }`)
	address := s.run(job)
	got := f.await("web-0-shop running passing")[0]
	want := worker.Machine{
		ID: got.ID, App: "web-0-shop", Origin: "web-0.shop", Addresses: []string{w.ip},
		Services: []worker.Service{{Name: "http", Port: job.port}},
		Metadata: `{"team":"shop"}`, Weight: new(5), Tags: []string{"blue"},
		Health: worker.Passing, Result: "all checks pass",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	found := s.server.Do("GET", "/v1/allocations?namespace=shop&prefix="+strings.TrimPrefix(got.ID, "web-0-"), "")
	allocation := strings.Split(found, `"ID":"`)[1][:36]

	t.Log("An update in place changes the same machine.")
	job.task = strings.Replace(job.task, "blue", "green", 1)
	s.run(job)
	f.awaitList("the new tag", func(m []worker.Machine) bool {
		return len(m) == 1 && m[0].ID == want.ID && slices.Equal(m[0].Tags, []string{"green"})
	})

	t.Log("A restart of the server or of the client changes nothing.")
	f.seen()
	for _, agent := range []*hashitest.Agent{s.server, s.client} {
		agent.Stop()
		f.awaitError("")
		agent.Start()
		f.await("web-0-shop running passing")
	}
	for _, seen := range f.seen() {
		if seen != "web-0-shop running passing" && seen != "web-0-shop running pending" {
			t.Errorf("a list was %q", seen)
		}
	}

	t.Log("A restarted task is stopping while it is deregistered.")
	_, err := get(address, "/fail")
	w.must(err)
	f.await("web-0-shop running failing")
	s.server.Do("POST", "/v1/client/allocation/"+allocation+"/restart?namespace=shop", "{}")
	if got := f.await("web-0-shop running passing")[0]; got.ID != want.ID {
		t.Errorf("after the restart, the machine is %+v", got)
	}
	if seen := f.seen(); !strings.Contains(fmt.Sprint(seen), "stopping") || slices.Contains(seen, "") {
		t.Errorf("the lists were %q", seen)
	}

	t.Log("A stopped allocation is stopping before it ends.")
	s.server.Do("DELETE", "/v1/job/web?namespace=shop", "")
	f.await("")
	if seen := f.seen(); !strings.Contains(fmt.Sprint(seen), "stopping") {
		t.Errorf("the lists were %q", seen)
	}

	t.Log("A canary has its own tags and metadata until it is promoted.")
	job = nomadJob{name: "api", port: w.port(), top: "update {\ncanary = 1\nmin_healthy_time = \"10ms\"\n}"}
	job.group = s.service("api", `tags = ["live"]
		canary_tags = ["canary"]
		canary_meta { firebreak-weight = "0" }`)
	s.run(job)
	f.await("api running passing")
	job.port = w.port()
	s.run(job)
	if !slices.ContainsFunc(f.await("api running passing, api running passing"), func(m worker.Machine) bool {
		return slices.Equal(m.Tags, []string{"canary"}) && m.Weight != nil && *m.Weight == 0
	}) {
		t.Error("no machine is a canary")
	}
	s.server.Await("/v1/job/api/deployment", `"HealthyAllocs":1`)
	deployment := s.server.Field("ID", "GET", "/v1/job/api/deployment", "")
	s.server.Do("POST", "/v1/deployment/promote/"+deployment,
		fmt.Sprintf(`{"DeploymentID": %q, "All": true}`, deployment))
	f.awaitList("the promoted canary", func(m []worker.Machine) bool {
		return len(m) == 1 && m[0].Services[0].Port == job.port &&
			m[0].Weight == nil && slices.Equal(m[0].Tags, []string{"live"})
	})
}

// token returns a token with the rules of the guide, for one pattern of namespaces.
func (s *nomadSystem) token(namespace string) string {
	policy := fmt.Sprint("read", len(namespace))
	s.server.Do("POST", "/v1/acl/policy/"+policy, fmt.Sprintf(`{"Name": %q, "Rules": %q}`, policy, fmt.Sprintf(`
		agent { policy = "read" }
		node { policy = "read" }
		namespace %q { capabilities = ["read-job"] }`, namespace)))
	return s.server.Field("SecretID", "POST", "/v1/acl/token",
		fmt.Sprintf(`{"Type": "client", "Policies": [%q]}`, policy))
}
