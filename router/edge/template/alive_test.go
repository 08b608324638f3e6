package template

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// set sets machines, and waits until the catalog has installed them.
func (f *fixture) set(app string, machines ...routertest.Machine) {
	f.Set(app, machines...)
	f.Sync()
}

func (f *fixture) alive(r *Renderer) error {
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	defer cancel()
	err := r.Alive(ctx)
	if ctx.Err() != nil {
		f.t.Fatal("Alive does not return")
	}
	return err
}

func refuses(r *Renderer, app string) bool { return len(r.Refused(app)) > 0 }

// running runs a template of the app web, and waits for its first file.
func (f *fixture) running(text string, spec Spec) *Renderer {
	f.set("web", healthy("iad", "a", "10.0.0.1"))
	spec.To = f.path("to")
	r := f.renderer(Config{}, `{{range endpoints "web"}}{{.IP}};`+text+`{{end}}`, spec)
	routertest.Run(f.t, r.Run)
	routertest.Eventually(f.t, nil, r.Ready)
	return r
}

func TestAliveReturnsAfterTheReloadAndCausesNone(t *testing.T) {
	t.Parallel()
	f := start(t)
	r := f.running("", Spec{Reload: "cat " + f.path("to") + " >>" + f.path("reloads")})
	f.set("web", healthy("iad", "a", "10.0.0.2"))
	for range 2 {
		if err := f.alive(r); err != nil || read(f.path("reloads")) != "10.0.0.1;10.0.0.2;" {
			t.Errorf("%v; reloads %q", err, read(f.path("reloads")))
		}
	}
	f.set("other", healthy("iad", "a", "10.0.1.1"))
	if err := f.alive(r); err != nil {
		t.Error(err)
	}
}

func TestARowThatFailsAnyStepIsKeptBackUntilItChanges(t *testing.T) {
	for what, text := range map[string]string{"Adress": `{{if eq .IP "10.0.0.66"}}{{.Adress}}{{end}}`, "check": "", "reload": ""} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			f := start(t)
			commands := map[string]string{what: "! grep -q 66 " + f.path("to")}
			r := f.running(text, Spec{Check: commands["check"], Reload: commands["reload"]})
			f.set("web", healthy("iad", "b", "10.0.0.2"), healthy("iad", "bad", "10.0.0.66"), healthy("iad", "c", "10.0.0.3"))
			for range 2 { // the second time without a change
				err := f.alive(r)
				alarms := fmt.Sprint(r.Alarms().Texts())
				if err != nil || read(f.path("to")) != "10.0.0.2;10.0.0.3;" || !refuses(r, "web") {
					t.Errorf("error %v, file %s, refused %t", err, read(f.path("to")), refuses(r, "web"))
				}
				if !strings.Contains(alarms, "machine iad/iad-1/bad of app web;") || !strings.Contains(alarms, what) {
					t.Errorf("alarms: %s", alarms)
				}
			}
			f.set("web", healthy("iad", "bad", "10.0.0.4"))
			if err := f.alive(r); err != nil || read(f.path("to")) != "10.0.0.4;" || refuses(r, "web") {
				t.Errorf("after the fix: error %v, file %s, refused %t", err, read(f.path("to")), refuses(r, "web"))
			}
		})
	}
}

func TestAliveReturnsAlthoughEachReloadMeetsANewChange(t *testing.T) {
	t.Parallel()
	f := start(t)
	gate := write(t, f.path("gate"), "")
	r := f.running("", Spec{Reload: fmt.Sprintf("cp %s %s; until rm %s; do sleep 0.01; done", f.path("to"), f.path("reloading"), gate)})
	f.set("web", healthy("iad", "a", "10.0.0.2"))
	f.await("reloading", "10.0.0.2;")
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := r.Alive(ended); !errors.Is(err, context.Canceled) {
		t.Errorf("during the reload: %v", err)
	}
	_, _, first := f.catalog.ChangedApps(0)
	f.set("web", healthy("iad", "a", "10.0.0.3")) // its reload never ends
	write(t, gate, "")
	f.await("reloading", "10.0.0.3;")
	if reached, err := r.jobs[0].done.Wait(ended, first); !reached || err != nil {
		t.Errorf("the first change is not done: %v", err)
	}
}

// A restarted edge gets the rows on trial among its first answers.
func TestAliveTriesTheFirstFile(t *testing.T) {
	for name, silent := range map[string]string{"at the start": "", "after it has waited": "ams"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := start(t)
			f.Silence(silent)
			f.set("web", healthy("iad", "a", "10.0.0.1"))
			r := f.renderer(Config{}, `{{endpoints "web"}}`, Spec{To: f.path("to"), Check: "false"})
			routertest.Run(t, r.Run)
			if silent != "" {
				if err := f.alive(r); err != nil {
					t.Fatal(err)
				}
				f.Silence("")
				f.Sync()
			}
			if f.alive(r) == nil {
				t.Error("Alive passes before the check")
			}
		})
	}
}

func TestAliveWaitsForNoAnswerOfTheRouter(t *testing.T) {
	t.Parallel()
	f := start(t)
	f.Silence("ams")
	f.set("web", healthy("iad", "a", "10.0.0.1"))
	r := f.renderer(Config{}, `{{range endpoints "web"}}{{len (endpoints (.Meta "peer"))}}{{end}}`, Spec{To: f.path("to")})
	routertest.Run(t, r.Run)
	if err := f.alive(r); err != nil || read(f.path("to")) != "absent" {
		t.Errorf("without first answers: %v", err)
	}
	f.Silence("")
	f.await("to", "0")
	f.Mute("new")
	f.set("web", healthy("iad", "a", "10.0.0.1", func(m *regionv1.Machine) { m.Metadata = `{"peer": "new"}` }))
	if err := f.alive(r); err != nil {
		t.Errorf("without the answer about a new app: %v", err)
	}
}

func TestAProxyThatFailsByItselfBlamesNoRow(t *testing.T) {
	for _, what := range []string{"check", "reload"} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			f := start(t)
			commands := map[string]string{what: "test ! -e " + f.path("broken")}
			r := f.running("", Spec{Check: commands["check"], Reload: commands["reload"]})
			write(t, f.path("broken"), "")
			f.set("web", healthy("iad", "a", "10.0.0.1"), healthy("iad", "b", "10.0.0.2"))
			if err := f.alive(r); err == nil || !strings.Contains(err.Error(), what) || refuses(r, "web") {
				t.Errorf("error %v, refused %t", err, refuses(r, "web"))
			}
		})
	}
}

func TestOnlyACheckOrAReloadTestsAnAppAndOnlyOneThatTheTemplateReads(t *testing.T) {
	for spec, want := range map[Spec]bool{{}: false, {Check: "true"}: true, {Reload: "true"}: true, {Reload: "true", MinInterval: time.Hour}: false} {
		f := start(t)
		r := f.running("", spec)
		f.set("other", healthy("iad", "a", "10.0.1.1"))
		f.set("web", healthy("iad", "a", "10.0.0.2"))
		if err := f.alive(r); err != nil || r.Tested("web") != want || r.Tested("other") {
			t.Errorf("%+v: error %v, tested web %t, other %t", spec, err, r.Tested("web"), r.Tested("other"))
		}
	}
}
