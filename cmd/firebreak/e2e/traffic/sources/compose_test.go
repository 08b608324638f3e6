//go:build integration

package sources

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/podmantest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// composeWorld is a worker with Podman, Compose and the project of the guide.
type composeWorld struct {
	*world
	d               *docker
	project, recipe string // from the guide
}

func newComposeWorld(t *testing.T) *composeWorld {
	c := &composeWorld{world: newWorld(t)}
	c.d = &docker{w: c.world}
	c.d.start()
	c.startFleet()
	guide, err := os.ReadFile("../../../../../docs/guides/docker.md")
	c.must(err)
	blocks := regexp.MustCompile("(?s)### A preview.*?```yaml\n(.*?)```.*?```sh\n(.*?)```").FindSubmatch(guide)
	// The engine of the tests has only its default network, and its image ignores SIGTERM.
	c.project = strings.ReplaceAll(string(blocks[1]), "IMAGE", podmantest.Image+"\n    network_mode: bridge\n    stop_signal: SIGKILL")
	c.recipe = string(blocks[2])
	return c
}

func (c *composeWorld) startDaemon() {
	c.startRole(c.d.tables() + fmt.Sprintf("data = %q\n", c.path("data")))
}

// shell runs commands in a directory that has this compose.yaml.
func (c *composeWorld) shell(project, commands string) {
	c.t.Helper()
	c.write("compose.yaml", project)
	compose := c.program(filepath.Join(realproxy.Tools(), "current-compose", "bin", "docker-compose"))
	cmd := exec.Command("bash", "-ec", fmt.Sprintf(`docker() { shift; %s "$@"; }; %s`, compose, commands))
	cmd.Dir = c.dir
	cmd.Env = c.d.podman.Env()
	if r := exectest.Run(c.t, cmd); r.Code != 0 {
		c.t.Fatalf("%s: %v", commands, r)
	}
}

// awaitStarted waits until the started machines are those of these containers.
func (c *composeWorld) awaitStarted(want ...string) {
	c.t.Helper()
	harness.Await(c.t, fmt.Sprint(want), func() error {
		var got []string
		for _, m := range c.machines() {
			container, _, _ := strings.Cut(m.GetId(), ".")
			got = append(got, strings.TrimSuffix(container+" "+m.GetState().String(), " MACHINE_STATE_STARTED"))
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			return fmt.Errorf("the node has %q", got)
		}
		return nil
	})
}

func TestTheGuidesPreviewsGetAppsOfTheirOwn(t *testing.T) {
	c := newComposeWorld(t)
	c.startDaemon()
	c.shell(c.project, "docker compose up -d\n"+c.recipe+"preview fix_tax up -d")
	c.awaitRoutes("shop-api[]",
		"shop-feature-pay-12-db871d-api[]", "shop-feature-pay-12-db871d-web[shop-feature-pay-12-db871d.preview.example.com]",
		"shop-fix-tax-093e4b-api[]", "shop-fix-tax-093e4b-web[shop-fix-tax-093e4b.preview.example.com]",
		"shop-web[shop.example.com]")
	env := c.d.podman.Docker("inspect", "-f", "{{.Config.Env}}", "shop-fix-tax-093e4b-web-1")
	if !strings.Contains(env, "http://shop-fix-tax-093e4b-api.firebreak.internal") {
		t.Errorf("the preview has the environment %s", env)
	}
}

func TestASecondProjectIsRefusedAndEachRemedyWorks(t *testing.T) {
	c := newComposeWorld(t)
	project := strings.ReplaceAll(c.project, "${COMPOSE_PROJECT_NAME}", "shop")
	c.startDaemon()
	c.shell(project, "docker compose up -d api; docker compose -p next up -d api")
	c.awaitStatus("the Compose project shop had the app shop-api before the project next",
		"firebreak.projects=shop,next", "'docker compose -p next up -d --force-recreate'")
	c.awaitStarted("shop-api-1")

	// The refused container becomes the oldest.
	c.shell(project, "docker compose up -d --force-recreate api")
	c.terminate(&c.role)
	c.run(c.binary, "config", "check", "--role", "worker", c.path("worker.toml"))
	c.startDaemon()
	c.awaitStatus("before the project next")
	c.awaitStarted("shop-api-1")

	c.shell(project+"      firebreak.projects: shop,next\n", "docker compose -p next up -d api")
	c.awaitStarted("next-api-1", "shop-api-1")

	c.shell(project, "docker compose -p next up -d api")
	c.awaitStarted("shop-api-1")

	// A stopped container keeps the app.
	c.shell(project, "docker compose -p next down; docker compose stop; docker compose -p later up -d api")
	c.awaitStatus("before the project later", "'docker compose -p shop down'")
	c.shell(project, "docker compose -p shop down; docker compose -p next up -d --force-recreate api")
	c.awaitStarted("next-api-1")
}

func TestConfigCheckNamesTheContainersThatTheLastReleaseHasPublishedInDoubt(t *testing.T) {
	c := newComposeWorld(t)
	docker := func(args string) { c.d.podman.Docker(strings.Fields(args)...) }
	docker("create --name template " + podmantest.Image)
	docker("export -o " + c.path("image.tar") + " template")
	c.d.podman.Docker("import", "--change", "LABEL firebreak.app=pulled", c.path("image.tar"), "localhost/pulled")
	const serve = " httpd -f -p 8080"
	docker("run -d --name inherits -p 8080 localhost/pulled" + serve)
	docker("run -d --name own -p 8080 -l firebreak.enable=true localhost/pulled" + serve)
	docker("run -d --name capital -p 8080 -l firebreak.app=Shop.API " + podmantest.Image)
	docker("run -d --name deaf -p 8080 -l firebreak.app=deaf " + podmantest.Image + " sleep 1000")
	c.shell(strings.ReplaceAll(c.project, "${COMPOSE_PROJECT_NAME}", "blog"), "docker compose up -d api; docker compose -p next up -d api")
	current := c.binary
	c.binary = need.Previous(t, "firebreak")
	c.startRole(c.d.tables())
	c.awaitStarted("capital", "deaf", "inherits", "next-api-1", "own", "shop-api-1")

	r := exectest.Run(t, exec.Command(current, "config", "check", "--role", "worker", c.path("worker.toml")))
	named := regexp.MustCompile(`machine (\S+) of docker`).FindAllString(r.Err, -1)
	if want := "[machine capital of docker machine inherits of docker machine next-api-1 of docker]"; r.Code != 2 || fmt.Sprint(named) != want {
		t.Errorf("config check: %v, want %s", r, want)
	}

	c.terminate(&c.role)
	c.binary = current
	c.startDaemon()
	docker("run -d --name deaf2 -p 8080 -l firebreak.app=deaf " + podmantest.Image + " sleep 1000")
	c.awaitStarted("deaf", "deaf2 MACHINE_STATE_STARTING", "own", "shop-api-1")
}
