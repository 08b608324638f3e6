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
// each observation until it shows the state that the page describes.
var (
	twoRegions = page{name: "two-regions.md", means: []string{
		"firebreak status\n", repeated("firebreak status",
			"^Nothing needs", "fra-1, fra-2, fra-3 *ready", "iad-1, iad-2, iad-3 *ready",
			" global-1, global-2 *ready", "global-3 *ready", "edge-1 *ready"),
		"firebreak where web\n", repeated("firebreak where web", "^iad .*live"),
	}}
	docker = page{name: "docker.md", means: []string{
		"busybox httpd", podmantest.Image + " httpd",
		"firebreak explain shop\n", repeated("firebreak explain shop", "^6 of 6"),
		"IMAGE", podmantest.Image,
		"firebreak status\n", repeated("$GUIDE_PROGRAM status", "wieght"), // without waiting for the alarm to end
		"docker stop", "docker stop --timeout 1", // the image ignores SIGTERM
	}}
	failover = page{name: "failover.md", means: []string{
		"uniq -c; }\nvisit\n", "uniq -c; }\n" + repeated("visit", "100 shop in iad"),
		"sleep 15\nvisit\n", repeated("visit", "100 shop in fra"),
		"sleep 30\nfirebreak status\n", repeated("firebreak status", "^No healthy machine.*iad[.]$", "fail on 3"),
		"firebreak explain shop --edge edge-1\n", repeated("firebreak explain shop --edge edge-1", "^3 of 6"),
		"healthz\nsleep 10\nvisit\n", "healthz\n" + repeated("visit", " [5-7][0-9] shop in iad"),
		"done\nsleep 10\nvisit\n", "done\n" + repeated("visit", "100 shop in iad"),
		"undrain iad\nsleep 3\nvisit\n", "undrain iad\n" + repeated("visit", "100 shop in iad"),
		"firebreak drain iad\nsleep 3\nvisit\n", "firebreak where shop >/dev/null # waits until both regions answer\n" +
			"firebreak drain iad\n" + repeated("visit", "100 shop in fra"),
	}}
	beforeProduction = page{name: "before-production.md", means: []string{
		"firebreak status --risks\n", repeated("firebreak status --risks",
			"^single-operator", "fra .*elsewhere[.]$", "iad .*elsewhere[.]$"),
	}, after: "firebreak context list | grep 192.0.2.2:7601\nfirebreak host list"}
)

// replacedCaddyfile takes the import away, as an upgrade of Caddy's package can, and runs the alarm's command
// as printed. The shop's route has no machines by now, so it answers 503.
var replacedCaddyfile = `shop_status() { curl -s -o /dev/null -w '%{http_code}\n' -H 'Host: shop.example.com' http://edge-1/; }
printf ':80 {\n\trespond 200\n}\n' | ssh root@edge-1 'cat >/etc/caddy/Caddyfile && systemctl reload caddy'
test "$(shop_status)" = 200
` + repeated("$GUIDE_PROGRAM status", "Proxy does not load the routes") +
	`remedy=$(grep -o 'firebreak join --proxy.*' <<< "$shown")
ssh root@edge-1 "$remedy"
for _ in {1..120}; do [ "$(shop_status)" != 503 ] || break; sleep 1; done
test "$(shop_status)" = 503
for _ in {1..120}; do $GUIDE_PROGRAM status >/dev/null && break; sleep 1; done
firebreak status
`

// repeated returns a line that runs a command until its output matches all patterns, but at most 120 times.
// It prints the last output.
func repeated(command string, patterns ...string) string {
	var matches string
	for _, pattern := range patterns {
		matches += fmt.Sprintf(`grep -q '%s' <<< "$shown" && `, pattern)
	}
	return fmt.Sprintf(`for _ in {1..120}; do shown=$(%s 2>&1) || true; %sbreak; sleep 1; done; echo "$shown"`+"\n", command, matches)
}

// dockerScript is script for docker.md, whose reader moves to a worker after the numbered steps.
func dockerScript(t *testing.T) string {
	t.Helper()
	var out strings.Builder
	for _, b := range blocksOf(t, docker) {
		if strings.Contains(b.Commands, "--name web-1") {
			out.WriteString("ssh root@iad-1 'bash -euxo pipefail -s' <<'END OF PAGE'\n")
		}
		out.WriteString(b.Script(strings.NewReplacer(docker.means...)))
	}
	return out.String() + afterDockerGuide + "END OF PAGE\n" + repeated("firebreak status", "^Nothing needs")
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

// installCaddy returns commands that start Caddy on edge-1, as its package does. The edge's unit finds
// systemctl in /usr/bin.
func installCaddy(t *testing.T) string {
	t.Helper()
	systemctl, err := os.ReadFile("testdata/caddy-systemctl")
	harness.Check(t, err)
	return `ssh root@edge-1 'cd /opt/guide && mv systemctl systemctl.others && install /dev/stdin systemctl' <<'END OF SET-UP'
` + string(systemctl) + `END OF SET-UP
ssh root@edge-1 'ln -sf /opt/guide/systemctl /usr/bin/systemctl && systemctl start caddy'
`
}
