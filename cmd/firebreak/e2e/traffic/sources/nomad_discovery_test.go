//go:build integration

package sources

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	"github.com/firebreak-dev/firebreak/region/worker/source/nomad"
)

// nomadCatalog is a Nomad cluster whose jobs are chosen at random. The tasks only sleep. The test
// itself answers the checks, so that a check can pass while a task is down.
type nomadCatalog struct {
	*nomadSystem
	addresses []string // that a service may have
	failing   sync.Map // whether each check fails, by its name
	jobs      []*randomJob
}

type randomJob struct {
	name, allocation string
	rng              *rand.Rand
	tasks, checks    []string // the first check is of a service of the group
}

func TestOurEndpointsEqualThoseOfNomad(t *testing.T) {
	seeds := seeded.Range(t, 4)
	w := newWorld(t)
	c := &nomadCatalog{nomadSystem: newNomad(w, nil), addresses: []string{w.ip, w.addAddress("198.51.100.")}}
	c.start()
	w.startFleet()
	w.startRole(c.tables())
	for seed := range seeds {
		c.runRandom(seed)
	}
	for _, j := range c.jobs {
		c.server.Await("/v1/job/"+j.name+"/summary", `"Running":1`)
		var allocations []struct{ ID string }
		w.decode(c.server.Do("GET", "/v1/job/"+j.name+"/allocations", ""), &allocations)
		j.allocation = allocations[0].ID
		for _, task := range j.tasks {
			c.awaitTask(j, task, "running")
		}
	}
	c.compare("the jobs run")

	for _, step := range []struct {
		what string
		do   func(*randomJob)
	}{
		{"a check changes", func(j *randomJob) { c.flip(oneOf(j.rng, j.checks...)) }},
		{"a task has crashed", c.killTask},
		{"the jobs are in their shutdown delay", c.stopJob},
	} {
		for _, j := range c.jobs {
			step.do(j)
		}
		// A step may change no answer. A later change then shows that the daemon has seen the step.
		for range 2 {
			for _, j := range c.jobs {
				c.flip(j.checks[0])
			}
			c.compare(step.what)
		}
	}
}

// runRandom runs a job with two or three tasks, and with services in its group and its tasks.
func (c *nomadCatalog) runRandom(seed uint64) {
	j := &randomJob{name: fmt.Sprint("seed", seed), rng: rand.New(rand.NewPCG(seed, 0))}
	c.jobs = append(c.jobs, j)
	var ports, blocks string
	service := func(checks int) string {
		port := c.w.port()
		ports += fmt.Sprintf("port \"p%d\" { static = %[1]d }\n", port)
		return c.randomService(j, port, checks)
	}
	for range 1 + j.rng.IntN(2) {
		blocks += service(1 + j.rng.IntN(2)) // without a check it would follow the tasks, unlike Nomad
	}
	for n := range 2 + j.rng.IntN(2) {
		j.tasks = append(j.tasks, fmt.Sprint("t", n))
		var services string
		for range j.rng.IntN(3) {
			services += service(j.rng.IntN(3))
		}
		blocks += sleepingTask(j.tasks[n], services)
	}
	c.server.RunJob(fmt.Sprintf(`job %q {
		group "g" {
			shutdown_delay = "1h"
			restart {
				attempts = 1
				delay    = "1h"
				interval = "24h"
			}
			network {
				%s
			}
			%s
		}
	}`, j.name, ports, blocks))
}

func sleepingTask(name, more string) string {
	return fmt.Sprintf(`task %q {
		driver = "raw_exec"
		logs { disabled = true }
		config {
			command = "sleep"
			args    = ["3600"]
		}
		%s
	}
	`, name, more)
}

// randomService returns a service block, and answers its checks.
func (c *nomadCatalog) randomService(j *randomJob, port, checks int) string {
	address := oneOf(j.rng, c.addresses...)
	listener, err := net.Listen("tcp", net.JoinHostPort(address, fmt.Sprint(port)))
	c.w.must(err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c.fails(r.URL.Path[1:]) {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})}
	go func() { _ = server.Serve(listener) }()
	c.w.t.Cleanup(func() { server.Close() })

	text := fmt.Sprintf("service {\nname = %q\nprovider = \"nomad\"\nport = \"p%d\"\naddress = %q\ntags = %s\n",
		j.name+oneOf(j.rng, "-a", "-b"), port, address, c.w.encode([]string{"v2", "blue"}[:j.rng.IntN(3)]))
	text += "meta {\nfirebreak-service = \"http\"\n}\n" // the services of one name are meant to share its requests
	for n := range checks {
		name := fmt.Sprint(port, "-", n)
		j.checks = append(j.checks, name)
		c.failing.Store(name, j.rng.IntN(4) == 0)
		text += fmt.Sprintf("check {\nname = %q\ntype = \"http\"\npath = \"/%[1]s\"\ninterval = \"1s\"\ntimeout = \"10s\"\n}\n", name)
	}
	return text + "}\n"
}

func (c *nomadCatalog) fails(check string) bool {
	fails, _ := c.failing.Load(check)
	return fails == true
}

func (c *nomadCatalog) flip(check string) { c.failing.Store(check, !c.fails(check)) }

func (c *nomadCatalog) killTask(j *randomJob) {
	task := oneOf(j.rng, j.tasks...)
	c.server.Do("POST", "/v1/client/allocation/"+j.allocation+"/signal", fmt.Sprintf(`{"Signal": "SIGKILL", "Task": %q}`, task))
	c.awaitTask(j, task, "pending")
}

// stopJob returns once the group's services are deregistered. Those of the tasks stay for the delay.
func (c *nomadCatalog) stopJob(j *randomJob) {
	c.server.Do("DELETE", "/v1/job/"+j.name, "")
	harness.Await(c.w.t, "the group of "+j.name+" is deregistered", func() error {
		if text := c.server.Do("GET", "/v1/allocation/"+j.allocation+"/services", ""); strings.Contains(text, "-group-g-") {
			return fmt.Errorf("the services are %s", text)
		}
		return nil
	})
}

func (c *nomadCatalog) awaitTask(j *randomJob, task, state string) {
	harness.Await(c.w.t, fmt.Sprint(j.name, ": ", task, " is ", state), func() error {
		var a struct {
			TaskStates map[string]struct{ State string }
		}
		c.w.decode(c.server.Do("GET", "/v1/allocation/"+j.allocation, ""), &a)
		if got := a.TaskStates[task].State; got != state {
			return fmt.Errorf("it is %q", got)
		}
		return nil
	})
}

// compare waits until Nomad has the latest result of each check, and our endpoints equal Nomad's.
func (c *nomadCatalog) compare(what string) {
	c.w.t.Helper()
	harness.Await(c.w.t, what, func() error {
		var theirs []answer
		for _, j := range c.jobs {
			answers, err := c.healthy(j)
			if err != nil {
				return err
			}
			theirs = append(theirs, answers...)
		}
		return sameAnswers(theirs, c.w.answers())
	})
}

// healthy returns the registrations of a job whose checks pass, or an error while a result is old.
func (c *nomadCatalog) healthy(j *randomJob) (all []answer, _ error) {
	var results map[string]struct{ Check, Status string }
	c.w.decode(c.client.Do("GET", "/v1/client/allocation/"+j.allocation+"/checks", ""), &results)
	failed := map[string]bool{} // by port
	for _, r := range results {
		if r.Status == "pending" || (r.Status == "failure") != c.fails(r.Check) {
			return nil, fmt.Errorf("%s: the result of %s is still %s", j.name, r.Check, r.Status)
		}
		port, _, _ := strings.Cut(r.Check, "-")
		failed[port] = failed[port] || r.Status == "failure"
	}
	for _, app := range []string{j.name + "-a", j.name + "-b"} {
		var services []struct {
			Address string
			Port    int
			Tags    []string
		}
		c.w.decode(c.server.Do("GET", "/v1/service/"+app, ""), &services)
		for _, s := range services {
			if port := fmt.Sprint(s.Port); !failed[port] {
				all = append(all, answer{App: app, Socket: net.JoinHostPort(s.Address, port), Weight: 1, Tags: sortedTags(s.Tags)})
			}
		}
	}
	return all, nil
}

// Nomad itself fills in the variables of tags. So each variable is both in a tag and in the meta.
func TestNomadVariablesTagsAndPortsArePublishedAsNomadHasThem(t *testing.T) {
	w := newWorld(t)
	s := newNomad(w, nil)
	s.start()
	f := w.follow(nomad.New(nomad.Config{Address: s.client.Address}))
	variables := strings.Fields(`NOMAD_ALLOC_ID NOMAD_SHORT_ALLOC_ID NOMAD_ALLOC_NAME NOMAD_ALLOC_INDEX NOMAD_GROUP_NAME
		NOMAD_JOB_ID NOMAD_JOB_NAME NOMAD_NAMESPACE NOMAD_REGION NOMAD_DC NOMAD_TASK_NAME
		node.region node.datacenter node.unique.id node.unique.name NOMAD_META_team NOMAD_META_TEAM NOMAD_META_on_call
		NOMAD_HOST_PORT_metrics NOMAD_PORT_metrics NOMAD_IP_metrics NOMAD_ADDR_metrics NOMAD_HOST_IP_metrics NOMAD_HOST_ADDR_metrics
		NOMAD_PORT_admin_ui`)
	var tags, meta string
	for n, name := range variables {
		tags += fmt.Sprintf(`"v%d=${%s}", `, n, name)
		meta += fmt.Sprintf("v%d = \"${%s}\"\n", n, name)
	}
	s.server.RunJob(fmt.Sprintf(`job "shop" {
		meta {
			team    = "job"
			on-call = "ann"
		}
		group "g" {
			network {
				port "http" {}
				port "metrics" { to = 9100 }
				port "admin-ui" {}
			}
			%s
		}
	}`, sleepingTask("t", fmt.Sprintf(`meta { team = "task" }
		service {
			name     = "web"
			provider = "nomad"
			port     = "http"
			tags     = [%s "firebreak.route=${NOMAD_JOB_NAME}.example"]
			meta {
				firebreak-route = "example.com/${NOMAD_GROUP_NAME}"
				%s
			}
		}
		service {
			name     = "web"
			provider = "nomad"
			port     = "metrics"
			tags     = [<<-END
				scrape
				END
			]
			meta { arch = "${attr.cpu.arch}" }
		}`, tags, meta))))

	machines := f.await("web running unchecked, web running unchecked")
	web := machines[0]
	var values map[string]string
	w.decode(web.Metadata, &values)
	for n, name := range variables {
		key := fmt.Sprint("v", n)
		if !slices.Contains(web.Tags, key+"="+values[key]) {
			t.Errorf("%s is %q, but the tags are %q", name, values[key], web.Tags)
		}
	}
	if web.Services[0].Name != "http" || web.Ignored != "" || fmt.Sprint(web.Routes) != "[shop.example example.com/g]" {
		t.Errorf("the first machine is %+v", web)
	}
	metrics := machines[1]
	if metrics.Services[0].Name != "metrics" || !slices.Equal(metrics.Tags, []string{"scrape"}) ||
		metrics.Metadata != "" || !strings.Contains(metrics.Ignored, "${attr.cpu.arch}") {
		t.Errorf("the second machine is %+v", metrics)
	}
}
