//go:build idle

package kubecluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// changeWithin is longer than the write limit delays a machine, and far shorter than the time between
// two full lists, which would repair a missed change.
const changeWithin = 20 * time.Second

// createPod starts a pod of an app in fra, and returns its address.
func (w *world) createPod(name, app string) (ip string) {
	w.send(http.MethodPost, podsPath, `{"metadata": {"name": %[1]q, "labels": {"name": %[1]q, "app": %[2]q}}, "spec": {
		"automountServiceAccountToken": false, "containers": [{"name": "app", "image": %[3]q, "args": ["-app", %[2]q, "-region", "fra"],
		"readinessProbe": {"httpGet": {"path": "/healthz", "port": 8080}, "periodSeconds": 1, "timeoutSeconds": 10, "failureThreshold": 1}}]}}`,
		name, app, machineImage)
	w.awaitQuietly("the pod "+name+" runs", func() error {
		if ip = w.podIPs(appNamespace, "name="+name)[name]; ip == "" {
			return errors.New("it has no address")
		}
		_, err := w.global.get("http://" + ip + ":8080/healthz")
		return err
	})
	return ip
}

// shuffle changes real pods and Services at random. It knows what it has asked for, so it can tell
// when Kubernetes has carried a change out.
type shuffle struct {
	*world
	random   *rand.Rand
	apps     []string
	services map[string]*shuffledService
	pods     []*shuffledPod
	created  int
}

type shuffledService struct {
	port                int
	deleted, unlabelled bool
}

type shuffledPod struct {
	name, app, ip string
	failing       bool
}

func (s *site) changeAtRandom(seed uint64) {
	const changes = 200
	sh := newShuffle(s.world, seed)
	home := s.followPools(s.home, sh.apps...)
	abroad := s.followPools(s.abroad, sh.apps...)
	kinds := map[string]int{}
	var slowest time.Duration
	for done := 0; done < changes; {
		before := sh.intended()
		kind := sh.change()
		var ready endpoints
		s.awaitQuietly("Kubernetes follows: "+kind, func() error {
			ready = s.readyEndpoints("firebreak.app", sh.apps...)
			return ready.check(sh.intended())
		})
		begun := time.Now()
		s.awaitPools(home, ready, changeWithin)
		slowest = max(slowest, time.Since(begun))
		if ready.check(before) != nil { // a change without an effect does not count
			kinds[kind]++
			done++
		}
		if done%10 == 0 { // each change would wait for its trial
			s.awaitPools(abroad, ready, changeWithin)
		}
	}
	s.t.Logf("the edge followed %d changes, the slowest after %v: %v", changes, slowest.Round(time.Millisecond), kinds)
}

func newShuffle(w *world, seed uint64) *shuffle {
	s := &shuffle{world: w, random: rand.New(rand.NewPCG(seed, 0)), apps: []string{"red", "green", "blue"}, services: map[string]*shuffledService{}}
	w.t.Cleanup(func() {
		w.send(http.MethodDelete, servicesPath+"?labelSelector=firebreak.app!%3Dweb", "")
		w.send(http.MethodDelete, podsPath+"?labelSelector=name", "")
	})
	for _, app := range s.apps {
		s.services[app] = &shuffledService{port: 8080}
		w.createService(app, "firebreak.app", app, 8080)
		s.addPod(app)
	}
	return s
}

func (s *shuffle) intended() endpoints {
	want := endpoints{}
	for _, pod := range s.pods {
		if service := s.services[pod.app]; !pod.failing && !service.deleted && !service.unlabelled {
			want.add(pod.app, pod.ip, service.port)
		}
	}
	return want
}

func (s *shuffle) addPod(app string) {
	s.created++
	name := fmt.Sprint("pod-", s.created)
	s.pods = append(s.pods, &shuffledPod{name: name, app: app, ip: s.createPod(name, app)})
}

// change makes one change, and returns its kind.
func (s *shuffle) change() string {
	app := s.apps[s.random.IntN(len(s.apps))]
	service := s.services[app]
	pod := s.pods[s.random.IntN(len(s.pods))]
	switch n := s.random.IntN(100); {
	case service.deleted:
		service.deleted = false
		s.createService(app, "firebreak.app", app, service.port)
		return "create a Service"
	case service.unlabelled:
		service.unlabelled = false
		s.send(http.MethodPatch, servicesPath+app, `{"metadata": {"labels": {"firebreak.app": %q}}}`, app)
		return "label a Service"
	case pod.failing || n < 8:
		pod.failing = !pod.failing
		_, err := s.global.get("http://" + pod.ip + map[bool]string{true: ":8080/fail", false: ":8080/pass"}[pod.failing])
		harness.Check(s.t, err)
		return "change readiness"
	case n < 12:
		service.deleted = true
		s.send(http.MethodDelete, servicesPath+app, "")
		return "delete a Service"
	case n < 16:
		service.unlabelled = true
		s.send(http.MethodPatch, servicesPath+app, `{"metadata": {"labels": {"firebreak.app": null}}}`)
		return "unlabel a Service"
	case n < 24:
		service.port++
		s.setServicePort(app, service.port)
		return "change a port"
	case n < 40 && len(s.pods) < 8:
		s.addPod(app)
		return "create a pod"
	case n < 40:
		s.send(http.MethodDelete, podsPath+s.pods[0].name, "")
		s.pods = slices.Delete(s.pods, 0, 1)
		return "delete a pod"
	}
	pod.app = app
	s.send(http.MethodPatch, podsPath+pod.name, `{"metadata": {"labels": {"app": %q}}}`, app)
	return "move a pod"
}
