//go:build integration

package hosts

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// release is a version of the test machine's image.
type release struct {
	tag    string
	status int // of its answers to users; its health check always passes
}

var (
	v1     = release{"v1", 200}
	v2     = release{"v2", 200}
	broken = release{"broken", 500}
)

// shop is a Compose project, whose services become the apps in shopApps.
const shop = `name: shop
services:
  web: &service
    image: shop-web:${TAG}
    pull_policy: never
    restart: unless-stopped
    ports: ["8080"]
    labels: ["firebreak.check=http:/healthz"]
  api:
    <<: *service
    image: shop-api:${TAG}
`

var shopApps = []fleet.App{"shop-web", "shop-api"}

// image builds the image of an app on a host, and returns its name. The image knows its app and
// region, so no command of the manual needs a further argument. After its stop signal it serves for
// two seconds, as the guide to Docker asks, and no longer.
func (w *world) image(h worker, app fleet.App, r release) string {
	name := fmt.Sprint(app, ":", r.tag)
	command := fmt.Sprintf("/machine -app %s -region %s -worker %s -status %d -drain 2s", app, h.region.name, h.Name, r.status)
	entrypoint, err := json.Marshal(strings.Fields(command))
	must(w.t, err)
	changes := fmt.Sprintf("-c 'ENTRYPOINT %s'", entrypoint)
	if w.public {
		changes += fmt.Sprintf(" -c 'LABEL firebreak.route=%s.example.com'", app)
	}
	run(w.t, h.Host, fmt.Sprintf("tar -c --mode 755 -C image . | docker import %s - %s", changes, name))
	return name
}

// dockerRun starts a container with the README's command, and returns its id.
func (w *world) dockerRun(h worker, app fleet.App) string {
	id := w.paste(h.Host, w.manual.dockerRun, "=web", "="+string(app), "IMAGE", w.image(h, app, v1))
	w.awaitContainers(h)
	return id
}

// dockerRunForGood starts a container of each app, which Docker starts again at each boot.
func (w *world) dockerRunForGood(h worker, apps ...fleet.App) {
	for _, app := range apps {
		run(w.t, h.Host, "docker update --restart unless-stopped "+w.dockerRun(h, app))
	}
}

// composeUp starts or replaces the containers of shop on a host.
func (w *world) composeUp(h worker, r release) {
	w.compose(h, r, "docker compose up -d")
	w.awaitContainers(h)
}

// compose builds a release of shop on a host, and runs a command in that project.
func (w *world) compose(h worker, r release, command string) {
	for _, app := range shopApps {
		w.image(h, app, r)
	}
	must(w.t, h.Write(w.t.Context(), "compose.yaml", []byte(shop)))
	run(w.t, h.Host, "export TAG="+r.tag+"; "+command)
}

// awaitContainers waits until each container of a host has answered through its region's proxy.
func (w *world) awaitContainers(h worker) {
	containers := run(w.t, h.Host, "docker ps --all --format '{{.ID}}:{{.Image}}'")
	for container := range strings.FieldsSeq(containers) {
		id, image, _ := strings.Cut(container, ":")
		app, _, _ := strings.Cut(image, ":")
		poll.Until(w.t, image+" on "+h.Name+" gets requests", func() error {
			m, err := judge.Get(w.t.Context(), h.region.proxy(), fleet.App(app))
			if string(m.ID) != id {
				return fmt.Errorf("want an answer of %s, got one of %v with the error %v", id, m, err)
			}
			return nil
		})
	}
}
