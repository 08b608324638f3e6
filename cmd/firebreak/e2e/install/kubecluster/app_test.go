//go:build idle

package kubecluster

import (
	"fmt"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// appNamespace has the apps of all tests.
const appNamespace = "shop"

// appManifests has pods that exit as soon as they get SIGTERM, so only preStop protects their requests.
const appManifests = `
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: v1
kind: Service
metadata: {name: APP, namespace: shop, labels: {firebreak.app: APP}}
spec:
  selector: {app: APP}
  ports: [{name: http, port: 80, targetPort: 8080}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: APP, namespace: shop}
spec:
  replicas: REPLICAS
  selector: {matchLabels: {app: APP}}
  template:
    metadata: {labels: {app: APP}}
    spec:
      automountServiceAccountToken: false
      containers:
        - name: app
          image: ` + machineImage + `
          args: [-app, APP, -region, REGION, -worker, cluster, -drain, 0s]
          readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 10}
          lifecycle: {preStop: {sleep: {seconds: 10}}}
`

// deployApp starts pods that answer the judge in the name of a region, and a Service with our label.
func (w *world) deployApp(app, region string, replicas int) {
	w.t.Helper()
	w.apply(strings.NewReplacer("APP", app, "REGION", region, "REPLICAS", fmt.Sprint(replicas)).Replace(appManifests))
	w.awaitRollout(appNamespace, "deployment/"+app)
}

// route sends GET and POST in turn from the host to a proxy.
func (h *host) route(address string, app fleet.App) judge.Route {
	send := judge.HTTP(address, judge.Request{Client: h.client}, judge.Request{Client: h.client, Body: "an order"})
	return judge.Route{Proxy: h.Name, Region: fleet.Region(h.region), App: app, Send: send, Every: 100 * time.Millisecond}
}

// awaitServed waits until a region answers ten requests of a route in a row.
func (w *world) awaitServed(route judge.Route, region fleet.Region) {
	w.t.Helper()
	harness.Await(w.t, fmt.Sprintf("%s serves %s through %s", region, route.App, route.Proxy), func() error {
		for range 10 {
			result := route.Try(w.t.Context())
			if err := result.Check(); err != nil {
				return err
			}
			if result.Machine.Region != region {
				return fmt.Errorf("machine %v answers", result.Machine)
			}
		}
		return nil
	})
}
