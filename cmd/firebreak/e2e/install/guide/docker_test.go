//go:build integration

package guide

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/external/podmantest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// A team with Docker hosts pastes these pages into one shell, from fresh hosts to a failover.
func TestThePathForDockerHostsWorksAsPasted(t *testing.T) {
	needPrograms(t, "caddy", "ss", "runuser")
	start := twoRegions
	start.after = installDocker(t) + installCaddy(t)
	text := script(t, []page{start}) + dockerScript(t) + script(t, []page{failover, beforeProduction}) + replacedCaddyfile
	runOnHosts(t, "global-1", text, []page{start, docker, failover, beforeProduction}, "\n  source docker answers\n")
}

// On a busy machine, the fleet needs longer than the pages say. So the test does not sleep, but repeats
// each observation until it shows the state that the page describes. A page must therefore show a state
// that lasts.
var (
	twoRegions = page{name: "two-regions.md", means: []string{
		"firebreak status\n", awaited("firebreak status", asShown),
		"firebreak where web\n", awaited("firebreak where web", asShown),
		mergedQuery + "\n", awaited(mergedQuery, asShown),
	}}
	docker = page{name: "docker.md", means: []string{
		"busybox httpd", podmantest.Image + " httpd",
		"firebreak explain shop\n", awaited("firebreak explain shop", asShown),
		"IMAGE", podmantest.Image,
		"firebreak status\n", awaited("$GUIDE_PROGRAM status", asShown), // without waiting for the alarm to end
		"docker stop", "docker stop --timeout 1", // the image ignores SIGTERM
	}}
	failover = page{name: "failover.md", means: []string{
		"uniq -c; }\nvisit\n", "uniq -c; }\n" + awaited("visit", asShown),
		"sleep 15\nvisit\n", awaited("visit", asShown),
		"sleep 60\nfirebreak status\n", awaited("$GUIDE_PROGRAM status", asShown),
		"firebreak explain shop --edge edge-1\n", awaited("firebreak explain shop --edge edge-1", asShown),
		"healthz\nsleep 10\nvisit\n", "healthz\n" + awaited("visit", asShown, has(" [5-7][0-9] shop in iad")),
		"done\nsleep 10\nvisit\n", "done\n" + awaited("visit", asShown),
		"undrain iad\nsleep 3\nvisit\n", "undrain iad\n" + awaited("visit", has("100 shop in iad")),
		"firebreak drain iad\nsleep 3\nvisit\n", "firebreak where shop >/dev/null # waits until both regions answer\n" +
			"firebreak drain iad\n" + awaited("visit", has("100 shop in fra")),
	}}
	beforeProduction = page{name: "before-production.md", means: []string{
		"firebreak status --risks\n", awaited("firebreak status --risks", asShown),
	}, after: "firebreak context list | grep 10.0.0.2:7601\nfirebreak host list"}
)

const mergedQuery = "firebreak query --merged 'SELECT region, worker, id, app FROM fleet_current'"

// replacedCaddyfile takes the import away, as an upgrade of Caddy's package can, and runs the alarm's command
// as printed. The shop's route has no machines by now, so it answers 503.
var replacedCaddyfile = `shop_status() { curl -s -o /dev/null -w '%{http_code}\n' -H 'Host: shop.example.com' http://edge-1/; }
printf ':80 {\n\trespond 200\n}\n' | ssh root@edge-1 'cat >/etc/caddy/Caddyfile && systemctl reload caddy'
` + awaited("shop_status", has("^200$")) + awaited("$GUIDE_PROGRAM status", has("Proxy does not load the routes")) +
	`remedy=$(grep -o 'firebreak join --proxy.*' <<< "$shown")
ssh root@edge-1 "$remedy"
` + awaited("shop_status", has("^503$")) + awaited("$GUIDE_PROGRAM status && echo no alarm", has("^no alarm$"))

// awaited returns commands that repeat an observation until its output meets all conditions, and fail after 120
// tries. They print the last output, and leave it in $shown. A condition is a command that reads the output.
func awaited(observation string, conditions ...string) string {
	var met string
	for _, condition := range conditions {
		met += condition + ` <<< "$shown" && `
	}
	return fmt.Sprintf(`for try in {1..120} none; do
[ $try != none ] || { printf 'the awaited output did not come, and the last was:\n%%s\n' "$shown"; exit 1; }
shown=$({ %s; } 2>&1) || true; %sbreak; sleep 1
done; echo "$shown"
`, observation, met)
}

// asShown is the condition that the output is the page's whole output block.
const asShown = `shows "$page_shows"`

// has is the condition that a line of the output matches a pattern of grep.
func has(pattern string) string { return "grep -q '" + pattern + "'" }

// dockerScript is script for docker.md, whose reader moves to a worker after the numbered steps.
func dockerScript(t *testing.T) string {
	t.Helper()
	var out strings.Builder
	for _, b := range blocksOf(t, docker) {
		if strings.Contains(b.Commands, "docker compose") { // these hosts have no Compose: see e2e/traffic/sources
			continue
		}
		if strings.Contains(b.Commands, "--name web-1") {
			out.WriteString("ssh root@iad-1 'bash -euxo pipefail -s' <<'END OF PAGE'\n")
		}
		out.WriteString(b.Script(strings.NewReplacer(docker.means...)))
	}
	return out.String() + afterDockerGuide + "END OF PAGE\n" + awaited("firebreak status", has("^Nothing needs"))
}

// The labels are those that Compose sets. The next page finds the worker as if its reader had skipped the rest.
const afterDockerGuide = `until firebreak machine list | grep 'web-2.*started'; do sleep 1; done
docker run -d --name c -p 8080 -l com.docker.compose.project=shop \
	-l com.docker.compose.service=front -l com.docker.compose.container-number=1 ` + podmantest.Image + `
until firebreak machine list | grep shop-front | grep started; do sleep 1; done
docker kill c web-2 web-3
docker rm c web-1 web-2 web-3
`

// Podman stands in for Docker, on a socket with Docker's path, group and mode.
const asDocker = `groupadd --force docker
chgrp docker /srv/docker.sock
chmod 660 /srv/docker.sock
ln -s /srv/docker.sock /var/run/docker.sock
command -v docker || ln -s /run/guide/tools/docker /usr/bin/docker
`

// installDocker returns commands that start an engine on each worker.
func installDocker(t *testing.T) (commands string) {
	t.Helper()
	for _, host := range []string{"iad-1", "iad-2", "iad-3", "fra-1", "fra-2", "fra-3"} {
		commands += fmt.Sprintf("ssh root@%s 'bash -eu >/run/guide/hosts/%[1]s.podman.log 2>&1' <<'END OF SET-UP'\n%sEND OF SET-UP\n",
			host, podmantest.Script(t, "/srv/docker.sock")+asDocker)
	}
	return commands
}

// installCaddy returns commands that start a current Caddy on edge-1, as its package does. The edge's unit finds
// systemctl in /usr/bin.
func installCaddy(t *testing.T) string {
	t.Helper()
	systemctl, err := os.ReadFile("testdata/caddy-systemctl")
	harness.Check(t, err)
	return `ssh root@edge-1 'cd /opt/guide && mv systemctl systemctl.others && install /dev/stdin systemctl' <<'END OF SET-UP'
` + string(systemctl) + `END OF SET-UP
ssh root@edge-1 cp /run/guide/tools/caddy /usr/bin
ssh root@edge-1 'ln -sf /opt/guide/systemctl /usr/bin/systemctl && systemctl start caddy'
`
}
