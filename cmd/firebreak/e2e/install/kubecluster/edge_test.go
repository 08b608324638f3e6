//go:build idle

package kubecluster

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/kubetest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// quickEdges shortens the waits that are meant for a cloud's load balancer.
const quickEdges = `
patches:
- target: {kind: StatefulSet}
  patch: |
    - {op: replace, path: /spec/minReadySeconds, value: 2}
    - {op: replace, path: /spec/template/spec/containers/0/lifecycle/preStop/sleep/seconds, value: 10}
`

func TestEdgePodsServeTheRoutesOfTheFleet(t *testing.T) {
	w := newWorld(t)
	image := regexp.MustCompile(`\S+/envoy:\S+`).FindString(read(repository + "deploy/kubernetes/edge/statefulset.yaml"))
	harness.Check(w.t, w.cluster.Import(t.Context(), kubetest.Image{Name: image, Programs: []string{need.Program(t, repository+".tools/envoy")}}))
	w.startFleet()
	iad := w.addRegion("iad")
	m := w.addMachine(iad, "shop", 8000)
	iad.Run(t, "machine", "publish", string(m.ID), "--socket", iad.Socket(),
		"--app", "shop", "--address", iad.IP, "--port", "8000", "--route", "shop.example.com")
	w.addRestrictedNamespace()
	w.pasteBlock("generic firebreak-edge", "fra", "iad")
	w.write(filepath.Join(w.Dir, "overlay", "shop.example.com.yaml"), "response_headers_to_add: [{header: {key: x-own, value: set}}]")
	w.applyShipped("edge", quickEdges+
		"configMapGenerator: [{name: firebreak-edge-routes, namespace: firebreak, behavior: merge, files: [shop.example.com.yaml]}]")
	w.awaitRollout("firebreak", "statefulset/firebreak-edge")
	ip, err := w.cluster.Balance(t.Context(), "firebreak", "firebreak-edge")
	harness.Check(w.t, err)
	user := w.addHost("user")
	w.awaitServed(user.route(ip, "shop"), "iad")
	w.awaitEdgeHeader(user, ip, "X-Own", "set")

	var routes []judge.Route
	for range 2 { // the first certificate, and a renewal
		trust := w.storeEdgeCertificate()
		routes = user.httpsRoutes(ip, trust)
		for _, pod := range []string{"firebreak-edge-0", "firebreak-edge-1"} {
			podIP := w.kubectl("-n", "firebreak", "get", "pod", pod, "-o", "jsonpath={.status.podIP}")
			w.awaitServed(user.httpsRoutes(podIP, trust)[0], "iad")
		}
	}
	w.awaitEdgeHeader(user, ip, "Location", "https://shop.example.com/")

	restart := func(w *world) {
		w.failsNoRequest(routes, func() {
			w.kubectl("-n", "firebreak", "rollout", "restart", "statefulset/firebreak-edge")
			w.awaitRollout("firebreak", "statefulset/firebreak-edge")
		})
	}
	w.subtest("a rolling restart fails no request", restart)
	w.subtest("a crash of an edge fails no request", func(w *world) {
		w.failsNoRequest(routes, func() {
			harness.Check(w.t, w.cluster.Signal(w.t.Context(), "firebreak", "firebreak-edge-0", "edge", syscall.SIGKILL))
			for _, state := range []string{"restartCount}=1", "ready}=true"} {
				w.kubectl("-n", "firebreak", "wait", "pod/firebreak-edge-0", "--timeout=3m", "--for=jsonpath={.status.initContainerStatuses[1]."+state)
			}
		})
	})
	w.subtest("a rolling restart needs neither the fleet nor the token", func(w *world) {
		w.kubectl("-n", "firebreak", "delete", "secret", "firebreak-edge")
		w.paste(w.global, "iptables -A INPUT -j DROP")
		w.paste(iad, "iptables -A INPUT -p tcp --dport 7401 -j DROP")
		restart(w)
	})
}

func (w *world) addRestrictedNamespace() {
	w.apply("apiVersion: v1\nkind: Namespace\nmetadata: {name: firebreak, labels: {pod-security.kubernetes.io/enforce: restricted}}")
}

// storeEdgeCertificate stores a certificate of a new CA, and returns a configuration that trusts only that CA.
func (w *world) storeEdgeCertificate() *tls.Config {
	files := certtest.New(w.t, "public").Files(identity.ID{Role: identity.Router, Name: "shop"}, "shop.example.com")
	w.apply(w.kubectl("-n", "firebreak", "create", "secret", "tls", "firebreak-edge-tls",
		"--cert", files.Cert, "--key", files.Key, "--dry-run=client", "-o", "yaml"))
	// Kubelet updates a pod's volumes when the pod changes, and otherwise only after a minute.
	w.kubectl("-n", "firebreak", "annotate", "pods", "--all", "--overwrite", "certificate="+files.Cert)
	trust := &tls.Config{ServerName: "shop.example.com", RootCAs: x509.NewCertPool()}
	trust.RootCAs.AppendCertsFromPEM([]byte(read(files.CA)))
	return trust
}

func (w *world) awaitEdgeHeader(from *host, address, name, want string) {
	client := *from.client
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	harness.Await(w.t, "the answer has the header "+name, func() error {
		resp, err := judge.Request{Client: &client}.Open(w.t.Context(), address, "shop")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if got := resp.Header.Get(name); got != want {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

// overTLS sends the judge's requests by HTTPS.
type overTLS struct{ *http.Transport }

func (o overTLS) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.URL.Scheme = "https"
	if r.Method == http.MethodPost {
		r.Body = slowUpload{r.Body}
	}
	return o.Transport.RoundTrip(r)
}

// slowUpload keeps a request open until the next POST begins, so a proxy that stops without draining cuts one.
// Its pause plays a slow client, and waits for nothing.
type slowUpload struct{ io.ReadCloser }

func (s slowUpload) Read(p []byte) (int, error) {
	time.Sleep(250 * time.Millisecond)
	return s.ReadCloser.Read(p)
}

// httpsRoutes returns traffic for the app shop on new connections, on reused ones, and by HTTP/2.
func (h *host) httpsRoutes(address string, trust *tls.Config) (routes []judge.Route) {
	for _, transport := range []*http.Transport{{DisableKeepAlives: true}, {}, {ForceAttemptHTTP2: true}} {
		transport.DialContext = h.Dial
		transport.TLSClientConfig = trust.Clone()
		transport.IdleConnTimeout = 2 * time.Second // less than preStop: only an answer tells a client to reconnect
		secure := *h
		secure.client = &http.Client{Transport: overTLS{transport}}
		routes = append(routes, secure.route(address, "shop"))
	}
	return routes
}

func (w *world) failsNoRequest(routes []judge.Route, event func()) {
	var log judge.Log
	stop := judge.Start(log.Record, routes...)
	defer stop()
	event()
	stop()
	w.t.Log(log.Results().Count())
	harness.Check(w.t, log.Results().Check())
}
