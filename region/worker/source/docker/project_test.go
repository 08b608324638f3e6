package docker

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/region/worker"
)

// up creates and starts the container of a project's service api.
func (f *fake) up(name, project string, labels ...string) {
	labels = append(labels, composeProject+"="+project, composeService+"=api", composeNumber+"=1")
	f.start(name, withLabels(labels...), `Created="`+time.Now().Format(time.RFC3339Nano)+`"`)
}

func sourceSavingIn(f *fake, path string) worker.Source {
	s := newSource(Config{Compose: true}, &client{transport: f})
	s.refusals.path = path
	return worker.Source{List: s.list, Watch: s.watch}
}

// verdict shows a machine as "ID APP", or with the beginning of its error.
func verdict(m worker.Machine) string {
	if m.Err != nil {
		cause, _, _ := strings.Cut(m.Err.Error(), " had the app")
		return m.ID + ": " + cause
	}
	return m.ID + " " + m.App
}

func TestARefusedProjectNeverGetsTheAppByWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const refused = "preview: the Compose project shop"
		f := newFake(t)
		path := filepath.Join(t.TempDir(), "new", "refused.json")
		f.up("v1", "shop", ".app=api")
		f.up("preview", "branch", ".app=api")
		f.start("plain", withLabels(".app=api"))

		_, err := sourceSavingIn(f, path).List(t.Context())
		must(t, err)
		if _, err := os.Stat(path); err == nil {
			t.Error("a single list has saved its refusal")
		}
		follow(t, sourceSavingIn(f, path)).until(verdict, "plain api", refused, "v1 api")

		// The preview becomes the oldest while the daemon is down.
		f.change(func() { delete(f.containers, "id-v1") })
		follow(t, sourceSavingIn(f, path)).until(verdict, "plain api", refused)
		f.up("v2", "shop", ".app=api")
		follow(t, sourceSavingIn(f, path)).until(verdict, "plain api", refused, "v2 api")

		f.change(func() { clear(f.containers) })
		f.up("recreated", "branch", ".app=api")
		follow(t, sourceSavingIn(f, path)).until(verdict, "recreated api")
		if text, _ := os.ReadFile(path); string(text) != "{}" {
			t.Errorf("the file still has %s", text)
		}
	})
}

func TestAProjectKeepsItsAppWhileItIsStoppedButNotOnceItIsRemoved(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(f *fake)
		want string
	}{
		"stopped": {func(f *fake) { f.containers["id-v1"]["State"].(object)["Status"] = "exited" }, "next: the Compose project shop"},
		"removed": {func(f *fake) { delete(f.containers, "id-v1") }, "next api"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFake(t)
				f.up("v1", "shop", ".app=api")
				follower := follow(t, sourceSavingIn(f, ""))
				follower.until(verdict, "v1 api")
				f.send("v1", "die", "")
				f.change(func() { c.end(f) })
				f.up("next", "branch", ".app=api")
				f.send("next", "start", "")
				follower.until(verdict, c.want)
			})
		})
	}
}

func TestProjectsShareAnAppIfOneLabelNamesBoth(t *testing.T) {
	for _, c := range []struct{ older, newer, want string }{
		{"", "blue,green", "b api"},
		{"green, blue", "", "b api"},
		{"blue,red", "blue,red", "b: the Compose project blue"}, // a copy of the file
		{"true", "true", "b: the Compose project blue"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake(t)
			f.up("a", "blue", ".app=api", ".projects="+c.older)
			f.up("b", "green", ".app=api", ".projects="+c.newer)
			follow(t, sourceSavingIn(f, "")).until(verdict, "a api", c.want)
		})
	}
}

func TestANameThatAnotherProjectCouldGiveHasAnOrigin(t *testing.T) {
	for labels, want := range map[string]string{"=shop": "", "=my-shop": "my-shop/api", "=my-shop .app=my-shop-api": ""} {
		all := strings.Fields(composeService + "=api " + composeNumber + "=1 " + composeProject + labels)
		if m := machineOf(t, Config{Compose: true}, withLabels(all...)); m.Origin != want || m.App == "" {
			t.Errorf("%s: got %+v", labels, m)
		}
	}
}
