//go:build integration

package docker

import (
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/testkit/external/podmantest"
)

func startPodman(t *testing.T, cfg Config) (*podmantest.Podman, *follower) {
	t.Parallel()
	p := podmantest.Start(t)
	cfg.Host = p.Host
	source, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return p, follow(t, source)
}

func run(p *podmantest.Podman, name, flags string) {
	p.Docker(append(strings.Fields("run --detach --name "+name+" "+flags), podmantest.Image)...)
}

func TestPodmanContainersBecomeMachines(t *testing.T) {
	p, f := startPodman(t, Config{Network: "routed", Compose: true})
	const compose = "-l " + composeProject + "=shop -l " + composeNumber + "=1 -l " + composeService
	p.Docker("network", "create", "--subnet", "198.51.100.0/24", "routed")
	run(p, "a", "-p 8080 -l firebreak.app=web -l firebreak.check=http:/healthz")
	run(p, "bad", "-p 8080 -l firebreak.app=web -l firebreak.weight=heavy")
	gateway := p.Docker("inspect", "-f", "{{.NetworkSettings.Gateway}}", "a")
	run(p, "bridge", "-p "+gateway+"::8080 -l firebreak.app=web")
	run(p, "db", "--network none "+compose+"=db")
	run(p, "host", "--network host -l firebreak.app=web -l firebreak.port=8080")
	run(p, "own", "--network routed --expose 8080 -l firebreak.app=web")
	run(p, "shop", "-p 192.0.2.1:9000:8080 -p 5353:53/udp "+compose+"=front")
	_, port, _ := strings.Cut(p.Docker("port", "a", "8080"), ":")
	want := []string{
		"a web [] [{http " + port + " tcp}]",
		`bad: label firebreak.weight="heavy": want a whole number from 0 to 65535`,
		"bridge: other hosts cannot reach its address " + gateway + ", which belongs to a bridge of Docker or Podman: " +
			"run it with -p 8080, or publish that port on the host's address",
		"host web [] [{http 8080 tcp}]",
		"own web [198.51.100.2] [{http 8080 tcp}]",
		"shop shop-front [192.0.2.1] [{http 9000 tcp} {udp-53 5353 udp}]",
	}
	f.until(sockets, want...)

	p.Docker("network", "connect", "routed", "a")
	want[0] = "a web [198.51.100.3] [{http 8080 tcp}]"
	f.until(sockets, want...)
	p.Docker("rename", "a", "a2")
	want[0] = "a2" + want[0][1:]
	f.until(sockets, want...)

	before := f.last
	p.Stop()
	if err := <-f.ended; err == nil {
		t.Error("Watch ended without an error")
	}
	if _, err := f.source.List(t.Context()); err == nil || !strings.Contains(err.Error(), "start Docker or Podman") {
		t.Errorf("List without Podman: %v", err)
	}
	p.Resume()
	f.last = nil
	f.watch()
	f.until(sockets, want...)
	if diff := cmp.Diff(slices.Delete(before, 1, 3), slices.Delete(f.last, 1, 3)); diff != "" {
		t.Errorf("a restart of Podman changed machines:\n%s", diff)
	}
}

func TestPodmanContainerGoesThroughItsLife(t *testing.T) {
	p, f := startPodman(t, Config{})
	p.Docker("run", "-d", "--name", "a", "-p", "8080", "-l", "firebreak.app=web",
		"--health-cmd", "sleep 0.2; cat /www/healthz", "--health-retries", "1", "--stop-timeout", "-1", podmantest.Image)
	f.until(condition, "a running pending")

	// Events come in order, so after those of b, none about a is on its way.
	run(p, "b", "--network host -l firebreak.app=web -l firebreak.port=1")
	f.until(condition, "a running pending", "b running unchecked")
	p.Docker("kill", "b")
	f.until(condition, "a running pending")

	boot := f.last[0].Boot
	stop := p.Command("stop", "--timeout", "600", "a")
	if err := stop.Start(); err != nil {
		t.Fatal(err)
	}
	f.until(condition, "a terminating pending")
	p.Docker("kill", "a")
	_ = stop.Wait()
	f.until(condition)

	p.Docker("start", "a")
	f.until(condition, "a running pending")
	if f.last[0].Boot == boot {
		t.Errorf("the boot is still %s", boot)
	}

	var checks sync.WaitGroup
	checks.Go(func() { p.Healthcheck("a") }) // the source is asked while it runs
	f.until(condition, "a running passing")
	checks.Wait()

	p.Docker("pause", "a")
	f.until(condition, "a running failing")
	p.Docker("unpause", "a")
	f.until(condition, "a running passing")

	p.Docker("kill", "--signal", "HUP", "a")
	p.Docker("exec", "a", "rm", "/www/healthz")
	p.Healthcheck("a")
	f.until(condition, "a running failing")
	if m := f.last[0]; m.Result != "HEALTHCHECK fails" || !strings.Contains(m.Output, "can't open") {
		t.Errorf("result %q, output %q", m.Result, m.Output)
	}
}
