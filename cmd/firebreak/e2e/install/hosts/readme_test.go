//go:build idle

package hosts

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/ops/setup/proxywiring"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

// newcomer has the three hosts of the README's fleet.
type newcomer struct {
	*world
	docker worker
	caddy  *hosttest.Host
}

// newNewcomer returns hosts without Firebreak. Caddy runs, and the domain points at it.
func newNewcomer(t *testing.T) *newcomer {
	w := &world{t: t, manual: readManual(t), first: hosttest.New(t, "global-1")}
	iad := &region{name: "iad", edge: hosttest.New(t, "edge-iad")}
	iad.workers = []worker{{hosttest.New(t, "iad-1"), iad}}
	w.regions = []*region{iad}
	w.serveNames(iad.edge)
	w.boot(w.hosts()...)
	w.startPebble(w.first, iad.edge)
	run(t, iad.edge, "systemctl enable --now caddy") // as its package does
	return &newcomer{world: w, docker: iad.workers[0], caddy: iad.edge}
}

// runShop pastes the README's last two lines. It returns a function that waits for another answer.
func (n *newcomer) runShop() (awaitAnswer func()) {
	lines := readmeFleet(n.t)
	id := n.paste(n.docker.Host, lines[5], "IMAGE", n.image(n.docker, "shop", v1))
	awaitAnswer = func() { n.await(n.first, lines[6], "shop iad/", id[:12]) }
	awaitAnswer()
	return awaitAnswer
}

func TestTheREADMEWorksAsPasted(t *testing.T) {
	n := newNewcomer(t)
	n.install(n.hosts()...)
	lines := readmeFleet(t)
	n.paste(n.first, lines[0])
	token := find(t, n.paste(n.first, lines[1]), `(fb1_\S+)`)
	edgeToken := find(t, n.paste(n.first, lines[2]), `(fb1_\S+)`)
	n.paste(n.docker.Host, lines[3], "fb1_…", token)
	n.paste(n.caddy, lines[4]+" --acme "+acmeDirectory, "EDGE_TOKEN", edgeToken)
	awaitAnswer := n.runShop()
	find(t, run(t, n.caddy, "sysctl net.ipv4.tcp_migrate_req"), "(= 1)")
	n.awaitHealthy()

	must(t, n.docker.Reboot(t.Context()))
	awaitAnswer()
	n.awaitHealthy()
}

func TestTheREADMEsFleetWorksWithTheProgramOfGoInstall(t *testing.T) {
	guide := readAloneGuide(t)
	program := goInstall(t, guide.install)
	machine, err := buildMachine()
	must(t, err)
	n := newNewcomer(t)
	n.upload(n.docker.Host, machine, "image/machine")
	for _, h := range n.hosts() {
		n.upload(h, program, "/usr/bin/firebreak")
		run(t, h, "chmod 755 /usr/bin/firebreak")
	}
	find(t, run(t, n.first, "! "+n.manual.init+" 2>&1"), "(use --dir)")
	tokens := regexp.MustCompile(`fb1_\S+`).FindAllString(n.pasteWithJobs(n.first, guide.first), -1)
	if len(tokens) != 2 {
		t.Fatalf("the first host has printed %d tokens, want 2", len(tokens))
	}
	n.pasteWithJobs(n.docker.Host, guide.worker, "fb1_…", tokens[0])
	find(t, run(t, n.caddy, "! firebreak join "+tokens[1]+" --proxy caddy --dir /srv/firebreak 2>&1"), "(docs/guides/without-package.md)")
	n.pasteWithJobs(n.caddy, guide.edge, "EDGE_TOKEN", tokens[1], proxywiring.LetsEncrypt, acmeDirectory)
	n.runShop()
	n.awaitHealthy()
}

// pasteWithJobs is paste for commands that leave processes in the background. It returns both outputs.
func (w *world) pasteWithJobs(h *hosttest.Host, commands string, fill ...string) string {
	must(w.t, h.Write(w.t.Context(), "pasted", []byte(strings.NewReplacer(fill...).Replace(commands))))
	out := w.paste(h, "bash -e pasted </dev/null >log 2>&1 || failed=$?; cat log; exit ${failed:-0}")
	w.t.Log(out)
	return out
}

// goInstall runs the guide's command for this checkout's commit, and returns the program. Git takes the
// module from the checkout. The other modules come from Go's cache, because the tests have no network.
func goInstall(t *testing.T, command string) string {
	const script = `
module=$(go list -m)
export GONOPROXY=$module GOPROXY=file://$(go env GOMODCACHE)/cache/download GOSUMDB=off GIT_ALLOW_PROTOCOL=file
export GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=url.file://$(pwd -P).insteadOf GIT_CONFIG_VALUE_0=https://$module
${0%latest}$(git rev-parse HEAD)`
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script, command)
	cmd.Dir = repository
	cmd.Env = append(os.Environ(), "GOBIN="+dir)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
	return filepath.Join(dir, "firebreak")
}
