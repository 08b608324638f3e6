//go:build idle

package kubecluster

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/external/kubetest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/transcript"
)

// The blocks of the guide that change something, in their order.
const (
	stepInstall = iota
	stepAuthority
	stepInit
	stepJoin
	stepRemoveInit
	stepReplace
	fleetSteps
)

// podFleet is a fleet whose global nodes and routers are pods. The world's host global is the
// operator's, and reaches load balancers but no pod.
type podFleet struct {
	*world
	steps []string
}

func TestFleetWithoutHostsOutlivesItsPodsAndVolumes(t *testing.T) {
	f := newPodFleet(t)
	f.global = f.addHost("laptop")
	f.install()
	for _, step := range f.steps[stepAuthority:stepReplace] {
		f.enter(step)
	}
	f.awaitShownOutput(fleetGuide, "firebreak status")
	if left := f.kubectl("-n", "firebreak", "get", "pods,secrets", "-o", "name"); strings.Contains(left, "init") {
		t.Errorf("the CA's key or the temporary pod is left:\n%s", left)
	}
	f.deployApp("web", "fra", 1)
	f.enter(f.block(regionGuide, "kubectl apply -k fra").Commands, "kubectl create namespace firebreak\n", "")
	f.addMachine(f.addRegion("iad"), "db", 0)
	f.awaitHealthy()

	f.replaceAllPods()
	f.replaceLostNode()
	f.rebuild()
}

func TestGlobalNodesAndRoutersInPodsJoinAFleetOfHosts(t *testing.T) {
	f := newPodFleet(t)
	f.startFleet()
	f.addMachine(f.addRegion("iad"), "db", 0)
	f.install()
	f.enter(f.steps[stepJoin], "first ", "firebreak ")
	f.awaitHealthy()

	const router = "--router=firebreak-router-1.firebreak.example.net:7601"
	f.awaitOutput("firebreak where db "+router, "iad")
	f.awaitOutput("firebreak token list --node=firebreak-global-2.firebreak.example.net:7501", "3 of 3")
}

func newPodFleet(t *testing.T) podFleet {
	w := newWorld(t)
	f := podFleet{world: w}
	for _, block := range transcript.Read(t, repository+"docs/guides/"+fleetGuide) {
		if block.Output == "" {
			f.steps = append(f.steps, block.Commands)
		}
	}
	if len(f.steps) != fleetSteps {
		t.Fatalf("the guide has %d blocks, want %d", len(f.steps), fleetSteps)
	}
	resolver := w.write(filepath.Join(w.Dir, "resolv.conf"), "nameserver "+kubetest.NodeIP+"\n")
	w.wrapper = []string{"unshare", "--mount", "sh", "-c", `mount --bind "$0" /etc/resolv.conf && exec "$@"`, resolver}
	return f
}

var shellFunction = regexp.MustCompile(`(?m)^\w+\(\) \{.*\n`)

// enter pastes commands as the operator, in a shell that has the guide's functions. It limits their
// time, because the guide's loops do not.
func (f podFleet) enter(commands string, fill ...string) {
	f.t.Helper()
	commands = strings.NewReplacer(append(fill, "fra.example.net", "firebreak.example.net")...).Replace(commands)
	commands = exampleImage.ReplaceAllString(commands, firebreakImage)
	functions := shellFunction.FindAllString(strings.Join(f.steps, ""), -1)
	script := f.write(filepath.Join(f.Dir, "step"), strings.Join(functions, "")+commands)
	f.paste(f.global, "timeout 3m bash -euxo pipefail "+script+" 2>&1")
}

// install applies the manifests under the strictest pod policy, and then acts as the cloud.
func (f podFleet) install() {
	harness.Check(f.t, f.global.network.Configure("route delete "+kubetest.Pods))
	const restrict = "kubectl label namespace firebreak pod-security.kubernetes.io/enforce=restricted\n"
	f.enter(f.steps[stepInstall], "kubectl apply", restrict+"kubectl apply")
	for _, service := range f.list("firebreak", "services", "metadata.name") {
		_, err := f.cluster.Balance(f.t.Context(), "firebreak", service)
		harness.Check(f.t, err)
	}
	f.awaitShownOutput(fleetGuide, "get services")
	if jobs := f.list("firebreak", "jobs", "metadata.name"); len(jobs) > 0 {
		f.t.Fatalf("the manifests alone have started %v", jobs)
	}
}

// list returns one field of each object of a kind.
func (f podFleet) list(namespace, kind, field string) []string {
	return strings.Fields(f.kubectl("-n", namespace, "get", kind, "-o", "jsonpath={.items[*]."+field+"}"))
}

// awaitOutput repeats a command that only reads, until its output has all the given texts.
func (f podFleet) awaitOutput(command string, texts ...string) {
	f.t.Helper()
	harness.AwaitCommands(f.t, fmt.Sprintf("%s shows %v", command, texts), func() error {
		out := f.paste(f.global, command+" 2>&1 || true")
		for _, text := range texts {
			if !strings.Contains(out, text) {
				return fmt.Errorf("%s is missing in:\n%s", text, out)
			}
		}
		return nil
	})
}

// awaitHealthy waits until all pods run, a router shows the machines of all regions, and no alarm is left.
func (f podFleet) awaitHealthy() {
	f.t.Helper()
	f.awaitRollout("firebreak", "statefulsets")
	want := append(f.list(appNamespace, "pods", "status.podIP"), "iad-1")
	f.awaitOutput("firebreak query 'SELECT * FROM fleet_current'", want...)
	f.global.Observe(f.t, "", "status")
}

// replaceAllPods deletes every pod of the fleet at once, and meanwhile adds one to the app.
func (f podFleet) replaceAllPods() {
	before := f.list("firebreak", "pods", "status.podIP")
	f.deleteOwn(strings.Fields(f.kubectl("-n", "firebreak", "get", "pods", "-o", "name"))...)
	f.deployApp("web", "fra", 2)
	f.awaitHealthy()
	for _, ip := range f.list("firebreak", "pods", "status.podIP") {
		if slices.Contains(before, ip) {
			f.t.Errorf("a pod has the old address %s", ip)
		}
	}
}

// replaceLostNode shows that an empty global node asks for a token, and joins the existing fleet with one.
func (f podFleet) replaceLostNode() {
	f.loseVolumes("firebreak-global-0")
	f.awaitOutput("kubectl -n firebreak logs firebreak-global-0", "firebreak token create")
	f.enter(f.steps[stepReplace])
	f.awaitHealthy()
}

// rebuild follows the guide after all global nodes have lost their volumes.
func (f podFleet) rebuild() {
	f.kubectl("-n", "firebreak", "delete", "secret", "firebreak-global")
	f.loseVolumes("firebreak-global-0", "firebreak-global-1", "firebreak-global-2")
	f.enter(f.steps[stepInit])
	f.enter(f.steps[stepJoin], "first token create --role=router", "#")
	temporary := f.kubectl("-n", "firebreak", "get", "pods", "-l", "job-name", "-o", "jsonpath={.items[*].status.podIP}")
	f.awaitOutput("firebreak status", "finish-rebuild")
	f.awaitOutput("firebreak host list", temporary+":7501", temporary+":7601")
	f.enter(f.steps[stepRemoveInit])
	for i := range 3 { // any of them may get the next command, and needs the temporary node's data for it
		f.global.Observe(f.t, "global", "token", "list", fmt.Sprintf("--node=firebreak-global-%d.firebreak.example.net:7501", i))
	}
	f.awaitOutput("firebreak status", "finish-rebuild")
	f.global.Run(f.t, "global", "finish-rebuild")
	f.awaitHealthy()
}
