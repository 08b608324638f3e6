//go:build idle

package hosts

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

// The scenarios share one fleet, because it takes minutes to set up. The last two stop parts of it.
func TestDeploys(t *testing.T) {
	d := newDeployer(t)
	d.scenario("a release that answers 500 fails 20 requests at most", func() {
		failed, lasted := d.goesBack(works+" -status 500", 50)
		if failed > 20 || lasted > 30*time.Second {
			d.t.Errorf("it has failed %d requests, and was gone after %v", failed, lasted)
		}
	})
	d.scenario("one that fails a fifth goes back", func() { d.goesBack(works+" -status 500 -every 5", 50) })
	d.scenario("one that hangs goes back", func() { d.goesBack(works+" -delay 1h", 50) })
	d.scenario("one that answers 500 goes back at one request a second", func() { d.goesBack(works+" -status 500", 1) })
	d.scenario("twenty good deploys fail no request", d.twentyDeploys)
	d.scenario("long requests end", d.longRequests)
	d.scenario("a container that does not work goes back", d.badStarts)
	d.scenario("interruptions", func() {
		d.project(withCheck + "    scale: 2\n")
		d.inProject("docker compose up -d")
		d.underTraffic(d.interrupt, d.kill, d.runTwice, d.loseOutput)
	})
	d.composeScenarios("with Debian's Compose")
	d.upload(d.iad.Host, repository+".tools/current-compose/bin/docker-compose", "compose")
	run(t, d.iad.Host, "install -D compose /usr/local/lib/docker/cli-plugins/docker-compose")
	d.composeScenarios("with a current Compose")
	d.scenario("a current Compose changes no network or volume", d.changedResources)
	d.scenario("status names a bad release of docker run", d.statusNamesRelease)
	d.scenario("a dead edge is named", func() {
		defer run(d.t, d.nginx, "systemctl start firebreak-edge")
		run(d.t, d.nginx, "systemctl stop firebreak-edge")
		d.fails(works, "edge-iad: it is", "--timeout 5")
		d.succeeds(works, 1, "--ignore-edge edge-iad --pause 2")
		d.succeeds(works, 1, "--ready --pause 2")
	})
	d.scenario("no router runs", func() {
		run(d.t, d.first, "systemctl stop firebreak-router")
		d.goesBack(works+" -status 500", 50)
		d.succeeds(works, 1, "--pause 2")
	})
}

// goesBack deploys a bad release. It returns the failures at home, and the time until the command has removed the release.
func (d *deployer) goesBack(entrypoint string, perSecond int) (failed int, lasted time.Duration) {
	d.build("echo my last words; " + entrypoint)
	results := d.sendTraffic(perSecond, func() {
		d.changesNothing(func() {
			begun := time.Now()
			d.command(d.guide.deploy, 1, "going back: the release", "my last words", "the old containers stay")
			lasted = time.Since(begun)
		})
	})
	must(d.t, results.Where(through(d.fra.region)).Check())
	failed = results.Count().Failed
	d.t.Logf("%d requests have failed, and the release was gone after %.1f s", failed, lasted.Seconds())
	return failed, lasted
}

func (d *deployer) twentyDeploys() {
	deploys := []func(){d.deployDuringLongPosts}
	for i := range 19 {
		replicas := 1 + i%3
		keys := []string{withCheck + restarts, withCheck, ""}[i/3%3] + fmt.Sprintf("    deploy: {replicas: %d}\n", replicas)
		deploys = append(deploys, func() {
			d.project(keys)
			if out := d.succeeds([]string{works, startsLate}[i%2], replicas, "--pause 2"); !strings.Contains(out, "the release is no worse") {
				d.t.Error("the release was not judged")
			}
		})
	}
	d.underTraffic(deploys...)
}

// duringRequests plays a deploy while four POSTs through each edge of iad are open. Each must get its whole answer.
func (d *deployer) duringRequests(path string, deploy func()) {
	var posts errgroup.Group
	ctx, cancel := context.WithTimeout(d.t.Context(), 2*time.Minute)
	defer cancel()
	for _, h := range []*hosttest.Host{d.first, d.nginx} {
		for range 4 {
			posts.Go(func() error {
				answer, err := judge.Request{Host: shopName, Path: path, Body: "a report"}.Open(ctx, h.IP+":80", "shop")
				if err != nil {
					return err
				}
				defer answer.Body.Close()
				if body, err := io.ReadAll(answer.Body); string(body) != "a report" || err != nil {
					return fmt.Errorf("a POST through %s got %s, %q and the error %v", h.Name, answer.Status, body, err)
				}
				return nil
			})
		}
	}
	deploy()
	must(d.t, posts.Wait())
}

func (d *deployer) deployDuringLongPosts() {
	d.duringRequests("/slow?for=60s", func() { find(d.t, d.succeeds(works, 1), "(busy connections: 8)") })
}

func (d *deployer) longRequests() {
	d.project(withCheck + "    stop_grace_period: 2s\n")
	d.succeeds(works+" -finish 5m", 1, quickly)
	d.t.Log("an answer that has begun looks idle, and the program finishes it after its stop signal")
	d.duringRequests("/slow?for=30s&early", func() { d.succeeds(strings.TrimPrefix(works, "exec ")+"; true", 1, quickly) })

	d.t.Log("the shell passes on no signal, and a client keeps an idle connection")
	port := find(d.t, d.inProject("docker compose port web 8080"), `:(\d+)`)
	d.inProject(fmt.Sprintf(`systemd-run --unit idle --collect bash -c 'exec 3<>/dev/tcp/%s/%s; printf "GET / HTTP/1.1\r\nHost: a\r\n\r\n" >&3; cat <&3'`, d.iad.IP, port))
	begun := time.Now()
	find(d.t, d.succeeds(works, 1, quickly), "(was killed.*stop_grace_period)")
	if took := time.Since(begun); took > time.Minute {
		d.t.Errorf("the deploy has taken %v", took)
	}
}

func (d *deployer) badStarts() {
	d.underTraffic(
		func() { d.fails(exitsAtOnce, "has exited") },
		func() { d.project(withCheck + restarts); d.fails(exitsAtOnce, "has exited") },
		func() { d.fails(neverPasses, "its state is starting", "--timeout 10") },
	)
	d.t.Log("a stopped container is replaced, one in a crash loop, and one that is no machine")
	d.inProject("docker compose stop")
	d.succeeds(works, 1)
	for _, keys := range []string{restarts, "      firebreak.enable: 'false'\n" + restarts} {
		d.project(keys)
		d.build(exitsAtOnce)
		d.inProject("docker compose up -d")
		d.project(withCheck)
		d.succeeds(works, 1, "--pause 2")
	}
}

// inBackground starts a deploy in a process group of its own, as a terminal does, and waits for a line of its output.
func (d *deployer) inBackground(line string) string {
	return fmt.Sprintf("set -m; : >log; %s --no-trial --pause 4 >log 2>&1 & until grep -q '%s' log; do kill -0 $!; sleep 0.05; done; ", asUser+d.guide.deploy, line)
}

// interrupt presses Ctrl-C while the old containers are drained, and then closes the terminal.
func (d *deployer) interrupt() {
	d.build(works)
	for _, signal := range []string{"INT", "HUP"} {
		d.changesNothing(func() {
			out := d.inProject(d.inBackground("gone from") + "kill -" + signal + " -$!; wait $! || code=$?; cat log; echo exit $code")
			d.expect(out, 1, "the old containers stay")
		})
	}
}

func (d *deployer) kill() {
	d.project(withCheck) // so that only the earlier run says how many there should be
	d.inProject(d.inBackground("gone from") + "kill -KILL -$!; wait $! || true")
	if got := d.containers(); len(got) != 4 {
		d.t.Fatalf("the killed deploy has left %v, want four containers", got)
	}
	find(d.t, d.succeeds(works, 2, "--no-trial --pause 2"), "(undoing an earlier deploy)")
}

func (d *deployer) runTwice() {
	find(d.t, d.inProject(d.inBackground("starting")+d.guide.deploy+" 2>&1 || wait $!"), "(another deploy of shop is running)")
	if got := d.containers(); len(got) != 2 {
		d.t.Fatalf("the containers are %v, want two", got)
	}
}

// loseOutput closes the command's output after its first line, as a lost ssh connection does.
func (d *deployer) loseOutput() {
	d.build(works)
	d.inProject(asUser + d.guide.deploy + " --no-trial --pause 2 2>&1 | head -1")
	d.command("firebreak deploy", 0, "web: has not changed")
}

func (d *deployer) statusNamesRelease() {
	d.sendTraffic(50, func() {
		d.await(d.first, "firebreak status")
		image := d.image(d.iad, "shop", broken)
		run(d.t, d.iad.Host, "docker run -d -p 8080 -l firebreak.app=shop -l firebreak.route="+shopName+" "+image)
		begun := time.Now()
		exectest.Poll{Within: time.Minute, Every: time.Second}.Until(d.t, "status names "+image, func() error {
			first, _, _ := strings.Cut(run(d.t, d.first, "firebreak status || true"), "\n")
			if !strings.Contains(first, image) {
				return fmt.Errorf("its first line is %q", first)
			}
			d.t.Logf("after %.0f s: %s", time.Since(begun).Seconds(), first)
			return nil
		})
	})
}
