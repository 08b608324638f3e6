//go:build idle

package kubecluster

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/kubetest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// usersSlice is not the importer's, so it must stay.
const usersSlice = `
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: own, namespace: firebreak, labels: {kubernetes.io/service-name: own}}
addressType: IPv4
endpoints: [{addresses: [192.0.2.1]}]
`

func TestPodsReachImportedApps(t *testing.T) {
	w := newWorld(t)
	w.startFleet()
	iad := w.addRegion("iad")
	ams := w.addRegion("ams")
	first := w.addMachine(iad, "billing", 32768)
	w.addRestrictedNamespace()
	w.apply(usersSlice)
	w.pasteBlock("generic firebreak-import", `"billing"`, `"billing", "big_app"`)
	w.kubectl("-n", "firebreak", "label", "service", "billing", "firebreak.app=loop")
	w.applyShipped("import", "")
	w.awaitRollout("firebreak", "deployment/firebreak-import")
	node := w.hostIn(w.cluster.Node, "kube-proxy")
	route := node.route(w.kubectl("-n", "firebreak", "get", "service", "billing", "-o", "jsonpath={.spec.clusterIP}"), "billing")
	w.awaitServed(route, "iad")
	w.awaitShownOutput(regionGuide, "get endpointslices")
	w.kubectl("run", "caller", "--rm", "--attach", "--restart=Never", "--image", kubetest.Pause, "--command", "--",
		"wget", "-qO-", "http://billing.firebreak/")
	addBilling := func(h *host, port int) { w.addMachine(h, "billing", port) } // outlives a subtest
	withdraw := func(w *world, id string) { iad.Run(w.t, "machine", "withdraw", id, "--socket", iad.Socket()) }

	w.subtest("a new port and a new pod fail no request", func(w *world) {
		w.failsNoRequest([]judge.Route{route}, func() {
			addBilling(iad, 32769)
			w.awaitImported("billing", "32768:1 32769:1")
			withdraw(w, string(first.ID))
			w.awaitImported("billing", "32769:1")
			w.restartImporter()
		})
	})
	w.subtest("changes during an outage of the API server arrive after it", func(w *world) {
		w.failsNoRequest([]judge.Route{route}, func() {
			harness.Check(w.t, w.cluster.KillAPI(w.t.Context()))
			addBilling(ams, 32770)
			harness.AwaitCommands(w.t, "an alarm names the import", func() error {
				if status := w.global.Try(w.t, "status"); !strings.Contains(status.Out, "kubernetes-apply.sh") {
					return fmt.Errorf("%v", status)
				}
				return nil
			})
			harness.Check(w.t, w.cluster.StartAPI(w.t.Context()))
			w.awaitImported("billing", "32769:1 32770:1")
		})
	})
	w.subtest("a dead region loses its traffic", func(w *world) {
		w.paste(ams, "iptables -A INPUT -j DROP; iptables -A OUTPUT -j DROP")
		w.awaitImported("billing", "32769:1")
		w.paste(ams, "iptables -F")
		w.awaitImported("billing", "32769:1 32770:1")
	})
	w.subtest("deleted slices return", func(w *world) {
		w.kubectl("-n", "firebreak", "delete", "endpointslices", "-l", "endpointslice.kubernetes.io/managed-by=firebreak-import")
		w.awaitImported("billing", "32769:1 32770:1")
	})
	w.subtest("imported endpoints are not exported", (*world).checkNoImportLoop)
	w.subtest("an app without machines has no slices", func(w *world) {
		withdraw(w, "billing-32769")
		ams.Run(w.t, "machine", "withdraw", "billing-32770", "--socket", ams.Socket())
		w.awaitImported("billing", "")
		w.kubectl("-n", "firebreak", "get", "endpointslice", "own")
	})
	w.subtest("Kubernetes accepts a large app with odd addresses", func(w *world) {
		addresses := []string{"fd00::1", "127.0.0.1", "169.254.77.2", "::1"}
		for i := range 1002 {
			addresses = append(addresses, fmt.Sprintf("198.18.%d.%d", i/200, 1+i%200))
		}
		for i, address := range addresses {
			_, err := iad.node.Publish(w.t.Context(), &regionv1.PublishRequest{Machines: []*regionv1.Machine{{
				Id: fmt.Sprint("it's \"", i), App: "big_app", Addresses: []string{address},
				Services: []*regionv1.Service{{Name: "no", Port: 53, Protocol: "udp"}}, State: regionv1.MachineState_MACHINE_STATE_STARTED,
			}}})
			harness.Check(w.t, err)
		}
		w.awaitImported("big-app", "53:1000 53:2 53:1")
	})
}

// restartImporter checks that a new pod writes no slice.
func (w *world) restartImporter() {
	versions := []string{"-n", "firebreak", "get", "endpointslices", "-o", "jsonpath={..resourceVersion}"}
	before := w.kubectl(versions...)
	w.kubectl("-n", "firebreak", "rollout", "restart", "deployment/firebreak-import")
	w.awaitRollout("firebreak", "deployment/firebreak-import")
	if after := w.kubectl(versions...); after != before {
		w.t.Errorf("the versions of the slices have changed from %s to %s", before, after)
	}
}

// checkNoImportLoop exports the importer's namespace. A Service with a selector shows when the source has listed it.
func (w *world) checkNoImportLoop() {
	w.kubectl("-n", "firebreak", "expose", "deployment", "firebreak-import", "--labels", "firebreak.app=sentinel")
	h := w.addRegion("fra")
	h.Write(w.t, "worker.toml", fmt.Sprintf("socket = %q\n[kubernetes]\nnamespaces = ['firebreak']\nserver = %q\nca = %q\ntoken_file = %q\n",
		h.Socket(), "https://"+kubetest.NodeIP+":6443", w.cluster.CAFile, h.Write(w.t, "token", w.cluster.Token)))
	h.Launch(w.t, "worker", h.RoleCommand("worker"))
	harness.AwaitCommands(w.t, "only the Service with a selector is exported", func() error {
		list := h.Observe(w.t, "", "machine", "list", "--socket", h.Socket())
		if !strings.Contains(list, "sentinel") || strings.Contains(list, "loop") {
			return errors.New(list)
		}
		return nil
	})
}

// awaitImported waits until the slices of a Service are as wanted, each as PORT:ENDPOINTS.
func (w *world) awaitImported(service, want string) {
	w.t.Helper()
	harness.Await(w.t, "the slices of "+service, func() error {
		var list struct {
			Items []struct {
				Ports     []struct{ Port int }
				Endpoints []struct{}
			}
		}
		const path = "/apis/discovery.k8s.io/v1/namespaces/firebreak/endpointslices?labelSelector=kubernetes.io/service-name="
		if err := w.cluster.Call(w.t.Context(), http.MethodGet, path+service, "", &list); err != nil {
			return err
		}
		var got []string
		for _, s := range list.Items {
			got = append(got, fmt.Sprint(s.Ports[0].Port, ":", len(s.Endpoints)))
		}
		if strings.Join(got, " ") != want {
			return fmt.Errorf("got %v, want [%s]", got, want)
		}
		return nil
	})
}
