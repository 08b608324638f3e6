package hostdeploy

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/ops/inspect/edgewait"
)

func TestOldContainersStopOnlyAfterTheTrialAndTheirLastRequest(t *testing.T) {
	onHost(t, func(h *host) {
		h.define("web", "v2", web+`, "scale": 2, "pre_stop": [{"command": ["flush"], "environment": {"KEY": "a$$b"}}]`)
		p := h.deploy(named("web")).succeeds("the release is no worse", "deployed as shop-web-2, shop-web-3")
		h.did("share 2.5; start shop-web-2; start shop-web-3; served shop-web-2 shop-web-3; share 16.666666666666668; share 100; " +
			"drain shop-web-1; gone shop-web-1; connections shop-web-1; served shop-web-2 shop-web-3; exec flush with KEY=a$b; stop shop-web-1")
		h.has("web", "v2", "v2")
		if got := fmt.Sprint(p.result.Region, p.result.Worker, p.result.Changed); got != "iadiad-1[web]" {
			h.t.Errorf("the result is %s", got)
		}
	})
}

func TestTheSecondShareIsNeverBelowTheFirst(t *testing.T) {
	onHost(t, func(h *host) {
		h.up("web", "--scale=web=19")
		h.define("web", "v2", web+`, "deploy": {"replicas": 1}`)
		h.deploy(named("web")).succeeds()
		if shares := slices.DeleteFunc(h.events, func(e string) bool { return !strings.HasPrefix(e, "share") }); fmt.Sprint(shares) != "[share 5 share 5 share 100]" {
			h.t.Errorf("got %v", shares)
		}
	})
}

func TestWithoutATrialNoShareIsSet(t *testing.T) {
	for want, req := range map[string]Request{
		"served shop-web-2; drain shop-web-1; gone shop-web-1; connections shop-web-1; served shop-web-2": {NoTrial: true},
		"drain shop-web-1; connections shop-web-1":                                                        {Ready: true},
	} {
		onHost(t, func(h *host) {
			h.deploy(req).succeeds()
			h.did("start shop-web-2; " + want + "; stop shop-web-1")
		})
	}
}

func TestItSaysWhatItCannotJudge(t *testing.T) {
	onHost(t, func(h *host) {
		h.idle = true
		h.notCounted = []edgewait.Reason{{Edge: "edge-iad", Reason: "Traefik has an access log"}}
		p := h.deploy(named("web")).succeeds("could not be judged")
		if before, _, _ := strings.Cut(p.output, "starting"); !strings.Contains(before, "edge-iad: Traefik has an access log") {
			h.t.Errorf("the edge is not named before the start:\n%s", p.output)
		}
	})
}

func TestABadReleaseGoesBack(t *testing.T) {
	const worse = "5 of 5 requests failed at the new machines, and 0 of 90"
	for release, want := range map[string]struct {
		cause  string
		within time.Duration
	}{
		"500":         {worse, 5 * time.Second},
		"late-500":    {worse, 15 * time.Second},
		"exits":       {"shop-web-2 has exited", 2 * time.Second},
		"restarts":    {"shop-web-2 has exited", 5 * time.Second},
		"never-ready": {"still waiting for ready shop-web-2", 65 * time.Second},
	} {
		onHost(t, func(h *host) {
			h.images["shop-web"] = release
			begun := time.Now()
			p := h.deploy(named("web")).fails(want.cause, "log of "+release, "the old containers stay: shop-web-1")
			h.has("web", "v1")
			if took := time.Since(begun); took > want.within || len(p.result.Changed) > 0 || len(h.volumes) != 1 { // the kept release
				h.t.Errorf("%s: took %v, changed %v, left %v", release, took, p.result.Changed, h.volumes)
			}
		})
	}
}

func TestGoingBackLeavesAnOperatorsDrain(t *testing.T) {
	onHost(t, func(h *host) {
		h.up("web", "--no-recreate", "--scale=web=2")
		h.find("shop-web-2").drained = true
		h.images["shop-web"] = "late-500"
		h.deploy(named("web")).fails()
		if !h.find("shop-web-2").drained || h.find("shop-web-1").drained {
			h.t.Error(h.events)
		}
	})
}

func TestAnEdgeThatIsDownFailsTheDeployUnlessNoneIsAsked(t *testing.T) {
	onHost(t, func(h *host) {
		h.edgeIsDown = true
		h.deploy(named("web")).fails("still waiting for served shop-web-2")
		h.has("web", "v1")
		h.deploy(Request{Ready: true}).succeeds()
		h.has("web", "v2")
	})
}

func TestNewContainersStayIfTheOldOnesCannotReturn(t *testing.T) {
	onHost(t, func(h *host) {
		p := &process{host: h, before: func(_ int, line string) error {
			h.edgeIsDown = h.edgeIsDown || line == "gone shop-web-1"
			return nil
		}}
		p.deploy(h.t.Context(), named("web")).fails("could not go back", "run this command again")
		if !h.isServed(h.find("shop-web-2")) {
			h.t.Error(h.events)
		}
		h.edgeIsDown = false
		h.deploy(named("web")).succeeds("undoing an earlier deploy")
		h.has("web", "v2")
	})
}

func TestAFailureSaysIfTheOldContainersHaveStopped(t *testing.T) {
	onHost(t, func(h *host) {
		h.mustServe = false
		h.images["shop-web"] = "exits"
		p := &process{host: h, before: func(_ int, line string) error {
			if strings.HasPrefix(line, "logs") {
				h.find("shop-web-1").status = "exited"
			}
			return nil
		}}
		p.deploy(h.t.Context(), named("web")).fails("Only 0 of its 1 old containers still run")
	})
}

// Each scenario is disturbed at each of its calls to Docker or the node. The fake checks that web stays served.
func TestASecondRunEndsWhatTheFirstHasLeft(t *testing.T) {
	errGone := errors.New("disturbed")
	disturbances := map[string]func(call, at int, interrupt func()) bool{
		"killed":         func(call, at int, _ func()) bool { return call >= at },
		"one call fails": func(call, at int, _ func()) bool { return call == at },
		"interrupted": func(call, at int, interrupt func()) bool {
			if call == at {
				interrupt()
			}
			return false
		},
	}
	for name, disturb := range disturbances {
		for _, release := range []string{"v3", "late-500", "rollback"} {
			t.Run(name+"/"+release, func(t *testing.T) {
				for at, reached := 1, true; reached && !t.Failed(); at++ {
					onHost(t, func(h *host) {
						h.images["shop-web"] = "earlier"
						h.deploy(named("web")).succeeds()
						h.images["shop-web"] = release
						req := Request{Services: []string{"web"}, Rollback: release == "rollback"}
						ctx, interrupt := context.WithCancel(h.t.Context())
						defer interrupt()
						first := &process{host: h, before: func(call int, _ string) error {
							if disturb(call, at, interrupt) {
								return errGone
							}
							return nil
						}}
						reached = first.deploy(ctx, req).calls >= at
						second := h.deploy(req).ends(release == "late-500", nil)
						want := map[string]string{"v3": "v3", "late-500": "earlier", "rollback": "v1"}[release]
						h.has("web", want)
						if release == "v3" && !strings.Contains(first.output, "--rollback cannot return") {
							h.deploy(Request{Rollback: true}).succeeds()
							h.has("web", "earlier")
						}
						if len(h.volumes) > 1 || h.t.Failed() {
							h.t.Errorf("at call %d, with the volumes %v:\n%s\n%s", at, h.volumes, first.output, second.output)
						}
					})
				}
			})
		}
	}
}

func TestAfterARebootTheSideThatRunsStays(t *testing.T) {
	for killedAt, survivor := range map[string]string{"gone shop-web-1": "shop-web-2", "stop": "shop-web-1"} {
		onHost(t, func(h *host) {
			killed := false
			first := &process{host: h, before: func(_ int, line string) error {
				if killed = killed || strings.HasPrefix(line, killedAt); killed {
					return errors.New("killed")
				}
				return nil
			}}
			first.deploy(h.t.Context(), named("web"))
			want := h.find(survivor).image
			for _, b := range h.of("web") {
				if b.name != survivor {
					b.status = "exited"
				}
			}
			h.mustServe = false
			h.images["shop-web"] = "exits"
			h.deploy(named("web")).fails("has exited")
			h.has("web", want)
		})
	}
}

func TestStoppedContainersGiveTheNumberOnlyIfNoneRuns(t *testing.T) {
	for stopped, want := range map[int][]string{1: {"v2"}, 2: {"v2", "v2"}} {
		onHost(t, func(h *host) {
			h.mustServe = false
			h.up("web", "--no-recreate", "--scale=web=2")
			for _, b := range h.of("web")[:stopped] {
				b.status = "exited"
			}
			h.deploy(named("web")).succeeds()
			h.has("web", want...)
		})
	}
}

func TestAQueueWorkerIsReplacedIfItKeepsRunning(t *testing.T) {
	onHost(t, func(h *host) {
		h.runs("jobs", "v1", "")
		for release, cause := range map[string]string{"exits": "has exited", "completes": "has exited", "unhealthy": "fails its HEALTHCHECK", "starting": "has not passed within 1m"} {
			h.images["shop-jobs"] = release
			h.deploy(named("jobs")).fails(cause)
			h.has("jobs", "v1")
		}
		h.images["shop-jobs"] = "v2"
		h.deploy(named("jobs")).succeeds()
		h.did("start shop-jobs-2; connections shop-jobs-1; stop shop-jobs-1")
	})
}

func TestUnseenConnectionsAreAWarningUnlessTheContainerHasCrashed(t *testing.T) {
	for restarts := range 2 {
		onHost(t, func(h *host) {
			p := &process{host: h, before: func(_ int, line string) error {
				if !strings.HasPrefix(line, "run") {
					return nil
				}
				h.find("shop-web-1").restarts = restarts
				return errors.New("exit status 125")
			}}
			if p.deploy(h.t.Context(), named("web")).succeeds(); strings.Contains(p.output, "cannot see") != (restarts == 0) {
				h.t.Errorf("after %d restarts:\n%s", restarts, p.output)
			}
		})
	}
}

func TestAKillIsReported(t *testing.T) {
	onHost(t, func(h *host) {
		h.runs("web", "deaf", web)
		h.images["shop-web"] = "v2"
		if p := h.deploy(named("web")).succeeds("shop-web-1 was killed", "stop_grace_period"); len(p.result.Killed) != 1 {
			h.t.Error(p.result)
		}
	})
}

// The old container needs a minute after its stop signal, and has an open connection.
func TestOnlyAProgramThatHasClosedItsPortOutlastsItsGracePeriod(t *testing.T) {
	const listener, connection = "0: 00000000:1F90 00000000:0000 0A\n", "1: 020012AC:1F90 010012AC:C000 01\n"
	for after, wantKill := range map[string]bool{connection: false, listener + connection: true, "": true} {
		proc := t.TempDir()
		write := func(table string) {
			if err := errors.Join(os.MkdirAll(filepath.Join(proc, "7/net"), 0o700), os.WriteFile(filepath.Join(proc, "7/net/tcp"), []byte(table), 0o600)); err != nil {
				t.Error(err)
			}
		}
		write(listener + connection)
		onHost(t, func(h *host) {
			h.proc = proc
			p := &process{host: h, slow: func(_ context.Context, args []string) {
				if args[0] == "stop" && args[2] == "90" {
					write(after)
					time.Sleep(time.Minute)
				}
			}}
			if p.deploy(h.t.Context(), named("web")).succeeds(); slices.Contains(h.events, "kill shop-web-1") != wantKill {
				h.t.Errorf("with the sockets %q: %v", after, h.events)
			}
		})
	}
}

func TestOneRunLocksAProject(t *testing.T) {
	project := fmt.Sprint("test-", os.Getpid(), strings.Repeat("x", 200))
	first, err := lock(project)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := lock(project); err == nil || !strings.Contains(err.Error(), "another deploy") {
		t.Errorf("the second run got %v", err)
	}
	other, err := lock(project + "y")
	if err := errors.Join(err, other.Close(), first.Close()); err != nil {
		t.Fatal(err)
	}
	again, err := lock(project)
	if err := errors.Join(err, again.Close()); err != nil {
		t.Error(err)
	}
}
