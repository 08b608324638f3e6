//go:build idle

package kubecluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/kubetest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/testapp"
)

const repository = "../../../../../"

// The images that the cluster has.
const (
	firebreakImage = "localhost/firebreak:1"
	machineImage   = "localhost/machine:1"
)

// shared is the cluster of all tests. It is nil until one needs it, and after one has ended it.
var shared *kubetest.Cluster

func TestMain(m *testing.M) {
	m.Run()
	if shared != nil {
		shared.Close()
	}
}

// world is the cluster, and the hosts of one test. Its methods fail the test if they cannot do their work.
type world struct {
	*harness.Fleet // its directory has a copy of deploy/kubernetes
	t              *testing.T
	cluster        *kubetest.Cluster
	global         *host // has the operator's certificate; nil before startFleet

	wrapper []string // runs each command of the hosts that are added later; may be nil
}

// newWorld returns an empty cluster without hosts.
func newWorld(t *testing.T) *world {
	kubetest.Need(t, kubetest.Full)
	w := &world{Fleet: harness.New(t), t: t, cluster: shared}
	t.Cleanup(func() {
		if t.Failed() {
			w.saveLogs()
			t.Log("the logs of pods, and the cluster's events, are in", w.Dir)
		}
	})
	harness.Check(w.t, os.CopyFS(filepath.Join(w.Dir, "deploy"), os.DirFS(repository+"deploy")))
	if shared == nil {
		w.startCluster()
	} else {
		w.kubectl("delete", "namespaces", "--timeout", "3m", "--selector",
			"kubernetes.io/metadata.name notin (default, kube-system, kube-public, kube-node-lease)")
	}
	return w
}

func (w *world) startCluster() {
	ctx := w.t.Context()
	program, err := testapp.Build(ctx, w.t.TempDir())
	harness.Check(w.t, err)
	begun := time.Now()
	shared, err = kubetest.Open(ctx, kubetest.Full)
	harness.Check(w.t, err)
	w.cluster = shared
	harness.Check(w.t, shared.Import(ctx, kubetest.Firebreak(firebreakImage, w.Program)))
	harness.Check(w.t, shared.Import(ctx, kubetest.Image{Name: machineImage, Programs: []string{program}, User: 1000, Entrypoint: []string{"machine"}}))
	w.t.Logf("%5.1f s  the cluster runs", time.Since(begun).Seconds())
}

// saveLogs copies what it can get from the cluster, which may be broken.
func (w *world) saveLogs() {
	if shared == nil {
		return
	}
	events, _ := shared.Kubectl(context.Background(), "", "get", "pods,events", "--all-namespaces", "-o", "wide")
	w.write(filepath.Join(w.Dir, "events"), events)
	_ = os.CopyFS(filepath.Join(w.Dir, "pods"), os.DirFS(shared.Path("/var/log/pods")))
}

// subtest runs a subtest with its own copy of the world.
func (w *world) subtest(name string, test func(*world)) {
	w.t.Run(name, func(t *testing.T) {
		own := *w
		own.t = t
		test(&own)
	})
}

// read returns the text of a file. A missing file is empty.
func read(path string) string {
	text, _ := os.ReadFile(path)
	return string(text)
}

func (w *world) write(path, text string) string {
	harness.Check(w.t, os.MkdirAll(filepath.Dir(path), 0o700))
	harness.Check(w.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (w *world) kubectl(args ...string) string {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), 6*time.Minute) // longer than awaitRollout
	defer cancel()
	out, err := w.cluster.Kubectl(ctx, "", args...)
	harness.Check(w.t, err)
	return out
}

// apply applies manifests in YAML.
func (w *world) apply(manifests string) {
	w.t.Helper()
	_, err := w.cluster.Kubectl(w.t.Context(), manifests, "apply", "--server-side", "--validate=false", "-f", "-")
	harness.Check(w.t, err)
}

// applyShipped applies a folder of deploy/kubernetes with the test's image. more is added to the kustomization.
func (w *world) applyShipped(folder, more string) {
	w.t.Helper()
	const overlay = "resources: [../deploy/kubernetes/%s]\nimages: [{name: firebreak, newName: localhost/firebreak, newTag: '1'}]\n%s"
	file := w.write(filepath.Join(w.Dir, "overlay", "kustomization.yaml"), fmt.Sprintf(overlay, folder, more))
	w.kubectl("apply", "-k", filepath.Dir(file))
}

// awaitRollout waits until all pods of a workload, such as deployment/web, are new and ready.
func (w *world) awaitRollout(namespace, workload string) {
	w.t.Helper()
	w.kubectl("-n", namespace, "rollout", "status", "--timeout", "5m", workload)
}

// deleteOwn deletes objects in Firebreak's namespace, and waits until they are gone. The wait of kubectl
// can hang if their names return.
func (w *world) deleteOwn(objects ...string) {
	w.t.Helper()
	uids := func() string {
		return w.kubectl(append([]string{"-n", "firebreak", "get", "--ignore-not-found", "-o", "jsonpath={..metadata.uid}"}, objects...)...)
	}
	old := strings.Fields(uids())
	w.kubectl(append([]string{"-n", "firebreak", "delete", "--wait=false"}, objects...)...)
	harness.AwaitCommands(w.t, fmt.Sprint(len(old), " objects are gone"), func() error {
		for uid := range strings.FieldsSeq(uids()) {
			if slices.Contains(old, uid) {
				return fmt.Errorf("%s is left", uid)
			}
		}
		return nil
	})
}

func (w *world) loseVolumes(pods ...string) {
	var objects []string
	for _, pod := range pods {
		objects = append(objects, "pvc/data-"+pod, "pod/"+pod)
	}
	w.deleteOwn(objects...)
}

// paste runs commands once in a host's shell, which has firebreak and kubectl. Each pair of fill is a
// placeholder and its value.
func (w *world) paste(h *host, commands string, fill ...string) string {
	w.t.Helper()
	commands = strings.NewReplacer(fill...).Replace(commands)
	shell := h.Exec("bash", "-euo", "pipefail", "-c", commands)
	shell.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	result := exectest.Run(w.t, shell)
	if result.Code != 0 {
		w.t.Fatalf("on %s:\n%s\n%v", h.Name, commands, result)
	}
	return result.Out
}
