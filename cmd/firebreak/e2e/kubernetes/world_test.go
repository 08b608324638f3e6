//go:build idle

package kubernetes

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/lab/exectest"
	"github.com/firebreak-dev/firebreak/internal/lab/gobuild"
	"github.com/firebreak-dev/firebreak/internal/lab/kubetest"
	"github.com/firebreak-dev/firebreak/internal/lab/machine"
)

const repository = "../../../../"

// The images that the cluster has.
const (
	firebreakImage = "localhost/firebreak:1"
	machineImage   = "localhost/machine:1"
)

var (
	poll     = exectest.Poll{Within: 3 * time.Minute, Every: 100 * time.Millisecond}
	slowPoll = exectest.Poll{Within: poll.Within, Every: time.Second} // for conditions that start a program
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
	t       *testing.T
	cluster *kubetest.Cluster
	dir     string // has a copy of deploy/kubernetes; shells start here
	binary  string // firebreak
	global  *host  // ran init, and has the operator's certificate; nil before startFleet

	wrapper []string // runs each command of a host; may be nil
}

// newWorld returns an empty cluster without hosts.
func newWorld(t *testing.T) *world {
	kubetest.Need(t, kubetest.Full)
	w := &world{t: t, cluster: shared}
	var err error
	w.binary, err = gobuild.Program(t.Context(), "cmd/firebreak")
	w.must(err)
	w.dir, err = os.MkdirTemp("", "kubernetes") // t.TempDir is too long for a unix socket
	w.must(err)
	t.Cleanup(w.cleanUp)
	w.must(os.CopyFS(filepath.Join(w.dir, "deploy"), os.DirFS(repository+"deploy")))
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
	program, err := machine.Build(ctx, w.t.TempDir())
	w.must(err)
	begun := time.Now()
	shared, err = kubetest.Open(ctx, kubetest.Full)
	w.must(err)
	w.cluster = shared
	w.must(shared.Import(ctx, kubetest.Firebreak(firebreakImage, w.binary)))
	w.must(shared.Import(ctx, kubetest.Image{Name: machineImage, Programs: []string{program}, User: 1000, Entrypoint: []string{"machine"}}))
	w.t.Logf("%5.1f s  the cluster runs", time.Since(begun).Seconds())
}

func (w *world) cleanUp() {
	if !w.t.Failed() {
		w.must(os.RemoveAll(w.dir))
		return
	}
	w.saveLogs()
	w.t.Log("the logs of hosts and pods, and the cluster's events, are in", w.dir)
}

// saveLogs copies what it can get from the cluster, which may be broken.
func (w *world) saveLogs() {
	if shared == nil {
		return
	}
	events, _ := shared.Kubectl(context.Background(), "", "get", "pods,events", "--all-namespaces", "-o", "wide")
	w.write(filepath.Join(w.dir, "events"), events)
	_ = os.CopyFS(filepath.Join(w.dir, "pods"), os.DirFS(shared.Path("/var/log/pods")))
}

// subtest runs a subtest with its own copy of the world.
func (w *world) subtest(name string, test func(*world)) {
	w.t.Run(name, func(t *testing.T) {
		own := *w
		own.t = t
		test(&own)
	})
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// read returns the text of a file. A missing file is empty.
func read(path string) string {
	text, _ := os.ReadFile(path)
	return string(text)
}

func (w *world) write(path, text string) string {
	w.must(os.MkdirAll(filepath.Dir(path), 0o700))
	w.must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (w *world) kubectl(args ...string) string {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), 6*time.Minute) // longer than awaitRollout
	defer cancel()
	out, err := w.cluster.Kubectl(ctx, "", args...)
	w.must(err)
	return out
}

// apply applies manifests in YAML.
func (w *world) apply(manifests string) {
	w.t.Helper()
	_, err := w.cluster.Kubectl(w.t.Context(), manifests, "apply", "--server-side", "--validate=false", "-f", "-")
	w.must(err)
}

// applyShipped applies a folder of deploy/kubernetes with the test's image. more is added to the kustomization.
func (w *world) applyShipped(folder, more string) {
	w.t.Helper()
	const overlay = "resources: [../deploy/kubernetes/%s]\nimages: [{name: firebreak, newName: localhost/firebreak, newTag: '1'}]\n%s"
	file := w.write(filepath.Join(w.dir, "overlay", "kustomization.yaml"), fmt.Sprintf(overlay, folder, more))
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
	slowPoll.Until(w.t, fmt.Sprint(len(old), " objects are gone"), func() error {
		for _, uid := range strings.Fields(uids()) {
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

// blocks returns the code blocks in a language of a page in docs/guides.
func (w *world) blocks(page, language string) (blocks []string) {
	w.t.Helper()
	for _, match := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(read(repository+"docs/guides/"+page), -1) {
		blocks = append(blocks, match[1])
	}
	if blocks == nil {
		w.t.Fatalf("%s has no block in %s", page, language)
	}
	return blocks
}

// paste runs commands in a host's shell, which has firebreak and kubectl. Each pair of fill is a
// placeholder and its value.
func (w *world) paste(h *host, commands string, fill ...string) string {
	w.t.Helper()
	commands = strings.NewReplacer(fill...).Replace(commands)
	result := exectest.Run(w.t, w.command(h, "bash", "-euo", "pipefail", "-c", commands))
	if result.Code != 0 {
		w.t.Fatalf("on %s:\n%s\n%v", h.name, commands, result)
	}
	return result.Out
}
