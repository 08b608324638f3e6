//go:build idle

package kubecluster

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/external/kubetest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// guideRegion is a fleet whose only region is the guide's.
type guideRegion struct {
	*world
	pods []string
	apps int // published so far
}

func TestRegionPodsOutliveWhatHappensToPods(t *testing.T) {
	f := &guideRegion{world: newWorld(t), pods: []string{"firebreak-region-0", "firebreak-region-1", "firebreak-region-2"}}
	f.startFleet()
	f.deployApp("web", "fra", 1)
	for _, step := range []struct {
		claim string
		play  func()
	}{
		{"three pods start a region at once", f.install},
		{"each container has only its own secrets", f.checkSecrets},
		{"pods meet at new addresses without a token or a global node", f.moveAll},
		{"killed pods return at each other's addresses", f.shuffleAddresses},
		{"the guide replaces a lost volume", f.loseVolume},
		{"the guide recovers a deleted namespace", f.loseNamespace},
		{"routers without a route to pods use node ports", f.useNodePorts},
		{"or load balancers", f.useBalancers},
		{"the guide removes the region, and installs it again", f.reinstall},
	} {
		t.Log(step.claim)
		step.play()
		f.awaitWorking()
	}
}

// own runs kubectl in Firebreak's namespace.
func (f *guideRegion) own(args ...string) string {
	f.t.Helper()
	return f.kubectl(append([]string{"-n", "firebreak"}, args...)...)
}

// awaitOutput repeats a kubectl command that only reads, until it succeeds and prints a text.
func (f *guideRegion) awaitOutput(text string, args ...string) {
	f.t.Helper()
	harness.AwaitCommands(f.t, fmt.Sprintf("%v prints %q", args, text), func() error {
		out, err := f.cluster.Kubectl(f.t.Context(), "", append([]string{"-n", "firebreak"}, args...)...)
		if err == nil && !strings.Contains(out, text) {
			return fmt.Errorf("it prints %s", out)
		}
		return err
	})
}

func (f *guideRegion) install() { f.pasteBlock("kubectl apply -k fra") }

func (f *guideRegion) awaitPods() {
	f.t.Helper()
	f.awaitRollout("firebreak", "statefulset/firebreak-region")
}

// renameApp publishes the Service under a new name.
func (f *guideRegion) renameApp() string {
	f.apps++
	app := fmt.Sprint("web", f.apps)
	f.kubectl("-n", appNamespace, "label", "--overwrite", "service", "web", "firebreak.app="+app)
	return app
}

// awaitWorking waits until a change reaches the router, and the fleet has no alarm.
func (f *guideRegion) awaitWorking() {
	f.t.Helper()
	f.awaitPods()
	f.global.Observe(f.t, "", "where", f.renameApp())
	f.global.Observe(f.t, "", "status")
}

func (f *guideRegion) checkSecrets() {
	f.own("exec", f.pods[0], "-c", "node", "--", "test", "!", "-e", "/var/run/secrets/kubernetes.io")
	f.own("exec", f.pods[0], "-c", "worker", "--", "sh", "-c", `test ! -e /var/lib/firebreak/state && test -z "$FIREBREAK_TOKEN"`)
	for _, container := range []string{"node", "worker"} {
		f.awaitOutput(f.pods[0], "exec", f.pods[0], "-c", container, "--", "firebreak", "status")
	}
}

// customize applies the guide's kustomization with further lines.
func (f *guideRegion) customize(lines string) {
	path := filepath.Join(f.Dir, "fra", "kustomization.yaml")
	original := read(path)
	f.kubectl("apply", "-k", filepath.Dir(f.write(path, original+lines)))
	f.write(path, original)
}

func (f *guideRegion) stopPods() {
	f.own("delete", "statefulset", "firebreak-region", "--cascade=foreground")
}

// moveAll also lets kubelet change the mode of every file, as some storage drivers always do.
func (f *guideRegion) moveAll() {
	f.global.Kill("global")
	f.own("patch", "secret", "firebreak-region", "-p", `{"data": null}`)
	f.stopPods()
	f.customize(`patches: [{target: {kind: StatefulSet}, patch: '[{"op": "remove", "path": "/spec/template/spec/securityContext/fsGroupChangePolicy"}]'}]`)
	f.awaitPods()
	query := fmt.Sprintf("SELECT 'replicas=' || count(DISTINCT worker) FROM fleet_machines WHERE app = '%s'", f.renameApp())
	for _, pod := range f.pods {
		f.awaitOutput("replicas=3", "exec", pod, "--", "firebreak", "query", query)
	}
	modes := f.own("exec", f.pods[0], "--", "sh", "-c", "cd /var/lib/firebreak/state && stat -c %a region/process.lock tls/*.key")
	if modes != "660\n600\n600" {
		f.t.Errorf("the modes of a file that kubelet has changed, and of the keys:\n%s", modes)
	}
	f.global.Start(f.t, "global")
}

func (f *guideRegion) shuffleAddresses() {
	ips := strings.Fields(f.own("get", "pods", "--sort-by", ".status.podIP", "-o", "jsonpath={.items[*].status.podIP}"))
	for _, pod := range f.pods {
		harness.Check(f.t, f.cluster.Signal(f.t.Context(), "firebreak", pod, "node", syscall.SIGSTOP)) // so it says no goodbye
	}
	f.own("delete", "statefulset", "firebreak-region", "--cascade=orphan")
	f.own("delete", "pods", "--all", "--grace-period=1")
	harness.Check(f.t, f.cluster.OfferIP(f.t.Context(), ips[1]))
	f.customize("")
}

func (f *guideRegion) loseVolume() {
	f.own("patch", "secret", "firebreak-region", "-p", fmt.Sprintf(`{"stringData": {"token": %q}}`, f.global.Token(f.t, "--region", "fra")))
	f.loseVolumes(f.pods[1])
	f.awaitOutput("--replace "+f.pods[1], "logs", f.pods[1])
	f.pasteBlock("--replace", "PODS", f.pods[1])
}

func (f *guideRegion) loseNamespace() {
	f.deleteNamespace()
	f.pasteBlock("kubectl apply -k fra", "rollout status", "get")
	f.awaitOutput("--replace "+f.pods[0], "logs", f.pods[0])
	f.pasteBlock("--replace", "PODS", strings.Join(f.pods, " "))
}

func (f *guideRegion) deleteNamespace() {
	f.kubectl("delete", "namespace", "firebreak")
	harness.Check(f.t, os.RemoveAll(filepath.Join(f.Dir, "fra")))
}

// useNodePorts also restarts two pods with the token that has replaced the third.
func (f *guideRegion) useNodePorts() {
	harness.Check(f.t, f.global.network.Configure("route delete "+kubetest.Pods))
	f.customize("components: [../deploy/kubernetes/region/nodeport]")
}

func (f *guideRegion) useBalancers() {
	f.stopPods()
	f.own(append([]string{"delete", "services"}, f.pods...)...)
	f.customize("- {name: firebreak-gateways, namespace: firebreak, literals: [prefix=10.78.0.20, suffix=]}\n" +
		"components: [../deploy/kubernetes/region/loadbalancer]")
	for i, service := range f.pods {
		status := fmt.Sprintf(`{"status": {"loadBalancer": {"ingress": [{"ip": "10.78.0.20%d"}]}}}`, i)
		harness.Check(f.t, f.cluster.Call(f.t.Context(), http.MethodPatch, "/api/v1/namespaces/firebreak/services/"+service+"/status", status, nil))
	}
}

func (f *guideRegion) reinstall() {
	f.pasteBlock("leave region/fra")
	f.deleteNamespace()
	harness.Check(f.t, f.global.network.Configure("route add "+kubetest.Pods+" via "+kubetest.NodeIP))
	f.install()
}
