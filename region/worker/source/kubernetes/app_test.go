package kubernetes

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/region/worker"
)

// with decodes JSON over an object.
func (o *object) with(fields string) *object {
	if err := json.Unmarshal([]byte("{"+fields+"}"), o); err != nil {
		panic(err)
	}
	return o
}

// withPorts replaces the ports of a Service or a slice.
func (o *object) withPorts(ports ...port) *object {
	o.Ports = ports
	o.Spec.Ports = ports
	return o
}

// service returns a Service of the app web. Each annotation is KEY=VALUE without the prefix.
func service(name string, annotations ...string) *object {
	o := new(object).with(`"metadata": {"name": "` + name + `", "labels": {"firebreak.app": "web"}, "annotations": {}},
		"spec": {"selector": {"a": "b"}, "ports": [{"port": 80}]}`)
	for _, text := range annotations {
		key, value, _ := strings.Cut(text, "=")
		o.Metadata.Annotations["firebreak."+key] = value
	}
	return o
}

// slice returns an EndpointSlice whose name is SERVICE-NUMBER.
func slice(name string, pods ...string) *object {
	owner, _, _ := strings.Cut(name, "-")
	return new(object).with(fmt.Sprintf(`"metadata": {"name": %q, "labels": {%q: %q}}, "ports": [{"port": 8080}], "endpoints": [%s]`,
		name, serviceLabel, owner, strings.Join(pods, ",")))
}

// pod returns an endpoint. Its id is NAME or NAME/INSTANCE.
func pod(id, ip string, conditions ...string) string {
	name, _, _ := strings.Cut(id, "/")
	return fmt.Sprintf(`{"addresses": [%q], "targetRef": {"name": %q, "uid": %q}, "conditions": {%s}}`, ip, name, id, strings.Join(conditions, ","))
}

const (
	unready     = `"ready": false`
	terminating = `"terminating": true`
	notServing  = `"serving": false`
)

func balancer(ingress string, annotations ...string) *object {
	return service("web", annotations...).with(`"spec": {"type": "LoadBalancer"}, "status": {"loadBalancer": {"ingress": [` + ingress + `]}}`)
}

func resourceOf(o *object) *resource {
	if o.Metadata.Labels[serviceLabel] != "" {
		return endpointSlices
	}
	return services
}

func emptyView() *view {
	v := newView([]string{"shop"}, func() {})
	v.replace("shop", &namespace{objects: objectSet{services: {}, endpointSlices: {}}})
	return v
}

// add lists the view after each object, and returns the last list.
func (v *view) add(objects ...*object) (machines []worker.Machine) {
	for _, o := range objects {
		v.apply("shop", resourceOf(o), event{"ADDED", o})
		machines, _ = v.machines()
	}
	return machines
}

type example struct {
	name    string
	objects []*object
	want    string // the machines
	alarm   string // a part of the daemon's only problem; empty for none
}

func objects(all ...*object) []*object { return all }

func (e example) check(t *testing.T) {
	machines := emptyView().add(e.objects...)
	slices.Reverse(e.objects)
	if diff := cmp.Diff(summary(machines), summary(emptyView().add(e.objects...))); diff != "" {
		t.Errorf("the order of events matters:\n%s", diff)
	}
	if got := summary(machines); got != e.want {
		t.Errorf("got  %s\nwant %s", got, e.want)
	}
	problems := worker.Validate(worker.Source{Name: "kubernetes", Local: true}, machines, "192.0.2.1")
	if len(problems) != min(len(e.alarm), 1) || !strings.Contains(fmt.Sprint(problems), e.alarm) {
		t.Errorf("got the problems %v, want %q", problems, e.alarm)
	}
}

func summary(machines []worker.Machine) string {
	var lines []string
	for _, m := range machines {
		words := append([]string{strings.TrimPrefix(m.ID, "shop.web.")}, m.Addresses...)
		for _, s := range m.Services {
			words = append(words, strings.TrimSuffix(fmt.Sprintf("%s:%d/%s", s.Name, s.Port, s.Protocol), "/tcp"))
		}
		words = slices.Concat(words, m.Routes, m.Tags)
		words = append(words, m.Metadata, map[worker.State]string{worker.Stopping: "stopping"}[m.State])
		if m.State == worker.Terminating && m.Health == worker.Passing && !m.NoLastResort {
			words = append(words, "last-resort")
		}
		if m.State == worker.Running && m.Health == worker.Failing && m.NoLastResort {
			words = append(words, "unready")
		}
		if m.Weight != nil {
			words = append(words, fmt.Sprint("weight=", *m.Weight))
		}
		if m.HomeOnly {
			words = append(words, "home_only")
		}
		if m.Err == nil {
			lines = append(lines, strings.Join(strings.Fields(strings.Join(words, " ")), " "))
		}
	}
	return strings.Join(lines, "; ")
}

const plain = "a 10.0.0.1 http:8080"

var (
	onePod  = pod("a", "10.0.0.1")
	ui      = port{Name: "ui", Port: 81, TargetPort: 8081}
	metrics = port{Name: "metrics", Port: 90}
)

func TestEachPodIsOneMachineOfItsApp(t *testing.T) {
	web := service("web")
	one := slice("web-1", onePod)
	for _, e := range []example{
		{"no conditions mean ready", objects(web, one), plain, ""},
		{"not ready", objects(web, slice("web-1", pod("a", "10.0.0.1", unready))), plain + " unready", ""},
		{"publishNotReadyAddresses", objects(web, slice("web-1", pod("a", "10.0.0.1", `"ready": true, "serving": false`),
			pod("b", "10.0.0.2", `"ready": true, "serving": true`, terminating))), plain + " unready; b 10.0.0.2 http:8080 last-resort", ""},
		{"terminating", objects(web, slice("web-1", pod("a", "10.0.0.1", unready, `"serving": true`, terminating))), plain + " last-resort", ""},
		{"no longer serving", objects(web, slice("web-1", pod("a", "10.0.0.1", unready, notServing, terminating))), plain + " stopping", ""},
		{"no longer serving in one of two", objects(web, slice("web-1", pod("a", "10.0.0.1", terminating)),
			slice("web-2", pod("a", "10.0.0.1", notServing, terminating))), plain + " stopping", ""},
		{"it refuses to be a last resort", objects(service("web", "last_resort=false"), slice("web-1", pod("a", "10.0.0.1", terminating))), plain, ""},
		{"a deleted pod's name is reused", objects(web, slice("web-1", pod("a", "10.0.0.1", unready)),
			slice("web-0", pod("a/old", "10.0.0.9", terminating))), plain + " unready", ""},
		{"in two slices", objects(web, one, slice("web-0", pod("a", "10.0.0.9", unready))), plain, ""},
		{"terminating in one of two", objects(web, one, slice("web-2", pod("a", "10.0.0.1", terminating))), plain + " last-resort", ""},
		{"dual stack", objects(web, one, slice("web-0", pod("a", "fd00::1"))), "a 10.0.0.1 fd00::1 http:8080", ""},
		{"IPv6 first", objects(service("web").with(`"spec": {"ipFamilies": ["IPv6", "IPv4"]}`), one, slice("web-2", pod("a", "fd00::1"))),
			"a fd00::1 10.0.0.1 http:8080", ""},
		{"a reused name", objects(web, one, slice("web-0", pod("a/old", "fd00::9", terminating))), plain, ""},
		{"two Services", objects(service("web", "tags=x"), one, service("all", "tags=y", "home_only=true").withPorts(metrics),
			slice("all-1", onePod).withPorts(metrics)), "a 10.0.0.1 metrics:90 http:8080 x y home_only", ""},
		{"two ports of one name", objects(service("web", "route=a.test"), one, service("admin"), slice("admin-1", onePod).withPorts(port{Port: 9})),
			plain + " a.test=http", "Service shop/admin: another Service"},
		{"two apps", objects(web, one, service("api").with(`"metadata": {"labels": {"firebreak.app": "shop-api"}}`), slice("api-1", onePod)),
			"shop.shop-api." + plain + "; " + plain, ""},
		{"an invalid app", objects(web, one, service("api").with(`"metadata": {"labels": {"firebreak.app": "Web"}}`), slice("api-1", onePod)),
			plain, `the Service shop/api names no app with "Web"`},
		{"no ports", objects(service("web").withPorts(), slice("web-1", onePod).withPorts(), slice("web-2").with(`"endpoints": null`)), "a 10.0.0.1", ""},
		{"no Service", objects(one), "", ""},
		{"an earlier Service", objects(web, slice("web-1", onePod).with(`"metadata": {"ownerReferences": [{"uid": "old"}]}`)), "", ""},
		{"no selector", objects(service("web").with(`"spec": {"selector": null}`), one), "", "shop/web has no selector"},
		{"ExternalName", objects(service("web").with(`"spec": {"type": "ExternalName"}`), one), "", "ExternalName"},
		{"no app", objects(service("web").with(`"metadata": {"labels": {"firebreak.app": ""}}`), one), "", "names no app"},
		{"disabled", objects(service("web", "enable=false"), one), "", ""},
	} {
		t.Run(e.name, e.check)
	}
}

func TestARouteLeadsOnlyToAPortThatWasMeant(t *testing.T) {
	both := func(annotations string, ports ...port) []*object {
		return objects(service("web", strings.Fields(annotations)...).withPorts(ports...), slice("web-1", onePod).withPorts(ports...))
	}
	for _, e := range []example{
		{"the only port", both("route=a.test", ui), "a 10.0.0.1 http:81 ui:81 a.test=http", ""},
		{"a guess", both("route=a.test", ui, port{Name: "db", Port: 5}), "a 10.0.0.1 db:5 http:81 ui:81", "firebreak.port=PORT"},
		{"beside metrics", both("route=a.test", metrics, ui), "a 10.0.0.1 http:81 metrics:90 ui:81 a.test=http", ""},
		{"a typo beside metrics", both("port=iu", metrics, ui), "a 10.0.0.1 http:81 metrics:90 ui:81", "one of the Service's ports"},
		{"only metrics", both("", metrics), "a 10.0.0.1 http:90 metrics:90", ""},
		{"a named targetPort", both("", port{Port: 8080, TargetPort: "web"}), plain, ""},
		{"a wrong targetPort", objects(service("web").withPorts(port{Port: 80, TargetPort: "wbe"}), slice("web-1", onePod).withPorts()),
			"a 10.0.0.1", `Service shop/web: no ready pod has a port named "wbe"`},
		{"by name", both("route=a.test port=ui", metrics, ui), "a 10.0.0.1 http:81 metrics:90 ui:81 a.test=http", ""},
		{"by number", both("port=8081 port.m=90 protocol.m=https", metrics, ui), "a 10.0.0.1 http:81 m:90/https metrics:90 ui:81", ""},
		{"appProtocol", both("", port{Port: 1, AppProtocol: "kubernetes.io/h2c"}), "a 10.0.0.1 http:1/h2c", ""},
		{"a foreign appProtocol", both("route=a.test", port{Port: 1, AppProtocol: "x.test/y"}), "a 10.0.0.1 http:1 a.test=http", ""},
		{"named grpc", both("", port{Name: "grpc", Port: 1}), "a 10.0.0.1 grpc:1 http:1/h2c", ""},
		{"not TCP", both("", port{Name: "dns", Port: 53, Protocol: "UDP"}, port{Name: "s", Port: 1, Protocol: "SCTP"}), "a 10.0.0.1 dns:53/udp", ""},
		{"being renamed", objects(service("web").withPorts(ui), slice("web-1", onePod)), plain + " ui:8080", ""},
		{"numbers differ by pod", objects(service("web"), slice("web-1", onePod), slice("web-2", pod("b", "10.0.0.2")).withPorts(port{Port: 9})),
			plain + "; b 10.0.0.2 http:9", ""},
		{"a pod lacks it", objects(service("web", "route=a.test", "port=ui").withPorts(ui, metrics), slice("web-1", onePod).withPorts(metrics)),
			"a 10.0.0.1 metrics:90 a.test=http", "no TCP service http"},
	} {
		t.Run(e.name, e.check)
	}
}

func TestTheOldestServiceKeepsTheHTTPPort(t *testing.T) {
	pair := func(older, newer port, annotations ...string) []*object {
		return objects(
			service("web", annotations...).withPorts(older).with(`"metadata": {"creationTimestamp": "2026-01-01T00:00:00Z"}`),
			service("admin").withPorts(newer).with(`"metadata": {"creationTimestamp": "2026-01-02T00:00:00Z"}`),
			slice("web-1", onePod).withPorts(older), slice("admin-1", onePod).withPorts(newer))
	}
	const conflict = "Service shop/admin: another Service"
	admin := port{Name: "admin", Port: 9}
	for _, e := range []example{
		{"unnamed", pair(port{Port: 8080}, port{Port: 9}), plain, conflict},
		{"named", pair(ui, admin), "a 10.0.0.1 http:81 ui:81 admin:9", ""},
		{"with its route", pair(ui, admin, "route=a.test"), "a 10.0.0.1 http:81 ui:81 admin:9 a.test=http", ""},
		{"only the older is named", pair(ui, port{Port: 9}), "a 10.0.0.1 http:81 ui:81", conflict},
		{"unless it is for metrics", pair(metrics, ui), "a 10.0.0.1 metrics:90 http:81 ui:81", ""},
	} {
		t.Run(e.name, e.check)
	}
}

func TestAWrongAnnotationCostsOnlyItselfAndRaisesOneAlarm(t *testing.T) {
	for _, c := range []struct{ annotation, effect, alarm string }{
		{"weight=5", " weight=5", ""},
		{"meta.team=x", ` {"team":"x"}`, ""},
		{"weight=heavy", "", "want a whole number"},
		{"wieght=5", "", "change it to firebreak.weight"},
		{"home_only=yes", " home_only", "want true or false"},
		{"home-only=true", " home_only", "change it to firebreak.home_only"},
		{"enable=ture", "", "want true or false"},
		{"protocol=h2", "", "want http, h2c"},
		{"protocol.x=h2c", "", "no port of that name"},
		{"port=81", "", "one of the Service's ports"},
		{"route.x=b.test", "", "no TCP service x"},
		{"address=lb", "", "want pod or load-balancer"},
		{"check=tcp", "", "no such key"},
		{"app=other", "", "only the label"},
		{"meta.firebreak=x", "", "reserved"},
		{"meta.x=" + strings.Repeat("x", 20_000), "", "shorten"},
		{"tags=" + strings.Repeat("x", 2000), "", "firebreak.tags"},
	} {
		all := objects(service("web", "route=a.test", c.annotation), slice("web-1", onePod, pod("b", "10.0.0.2")))
		want := fmt.Sprintf("%s a.test=http%[2]s; b 10.0.0.2 http:8080 a.test=http%[2]s", plain, c.effect)
		t.Run(fmt.Sprintf("%.20s", c.annotation), example{objects: all, want: want, alarm: c.alarm}.check)
	}
}

func TestALoadBalancerStandsForItsPods(t *testing.T) {
	const (
		key  = "address=load-balancer"
		ip   = `{"ip": "192.0.2.7"}`
		want = "192-0-2-7 192.0.2.7 http:80"
	)
	pods := slice("web-1", onePod)
	for _, e := range []example{
		{"only on request", objects(balancer(ip), pods), plain, ""},
		{"ready", objects(balancer(ip, key), pods), want, ""},
		{"by label", objects(balancer(ip).with(`"metadata": {"labels": {"firebreak.address": "load-balancer"}}`), pods), want, ""},
		{"misspelt", objects(balancer(ip, "adress=LoadBalancer"), pods), want, "change it to firebreak.address"},
		{"all terminate", objects(balancer(ip, key), slice("web-1", pod("a", "10.0.0.1", terminating))), want + " last-resort", ""},
		{"none serves", objects(balancer(ip, key), slice("web-1", pod("a", "10.0.0.1", notServing, terminating))), want + " unready", ""},
		{"no pods", objects(balancer(ip, key)), "", ""},
		{"several", objects(balancer(`{"ip": "fd00::7"}, {"ip": "192.0.2.8"}, `+ip, key), pods),
			"192-0-2-7 192.0.2.7 fd00::7 http:80; 192-0-2-8 192.0.2.8 http:80", ""},
		{"a host name", objects(balancer(`{"hostname": "lb.test"}`, key), pods), "", `only the host name "lb.test"`},
		{"pending", objects(balancer("", key), pods), "", "waits for the address"},
		{"another type", objects(service("web", key), pods), "", "set its type"},
	} {
		t.Run(e.name, e.check)
	}
}

// crowd returns a view with 5,000 pods in 50 slices, and one of the slices.
func crowd(apps int) (v *view, last *object) {
	v = emptyView()
	for i := range 50 {
		name := fmt.Sprint("app", i%apps)
		var pods []string
		for j := range 100 {
			pods = append(pods, pod(fmt.Sprint("p", i*100+j), fmt.Sprintf("10.0.%d.%d", i, j)))
		}
		last = slice(fmt.Sprint(name, "-", i), pods...)
		v.apply("shop", endpointSlices, event{"ADDED", last})
		v.apply("shop", services, event{"ADDED", service(name).with(`"metadata": {"labels": {"firebreak.app": "` + name + `"}}`)})
	}
	return v, last
}

func TestAChangeDescribesOnlyItsOwnAppAgain(t *testing.T) {
	v, last := crowd(50)
	before := v.add(last)
	described := 0
	for i, m := range v.add(new(*last)) {
		if &m.Addresses[0] != &before[i].Addresses[0] {
			described++
		}
	}
	if len(before) != 5000 || described != 100 {
		t.Errorf("%d of %d machines were described again", described, len(before))
	}
}

func BenchmarkListAfterAChange(b *testing.B) {
	for _, apps := range []int{1, 50} {
		b.Run(fmt.Sprint("pods=5000/apps=", apps), func(b *testing.B) {
			v, last := crowd(apps)
			b.ReportAllocs()
			for b.Loop() {
				v.add(new(*last))
			}
		})
	}
}

func FuzzAnyAnswerGivesDistinctMachinesWithAddresses(f *testing.F) {
	for _, o := range objects(balancer(`{"ip": "fd00::1"}`, "address=load-balancer", "route=a.test", "port=80"), slice("web-2", onePod)) {
		o.Metadata.ResourceVersion = "1"
		text, _ := json.Marshal(o)
		f.Add(fmt.Appendf(nil, `{"type": "ADDED", "object": %s}`, text))
		f.Add(fmt.Appendf(nil, `{"kind": "ServiceList", "metadata": {"resourceVersion": "1"}, "items": [%s]}`, text))
	}
	f.Add([]byte(gone))
	f.Add([]byte(`{"kind": "ServiceList", "metadata": {"resourceVersion": "1"}, "items": [null], "type": "ADDED"}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		p, _ := decodePage(services, text)
		all := append(objects(service("web"), slice("web-1", onePod)), p.Items...)
		if e, err := decodeEvent(text); err == nil {
			all = append(all, e.Object)
		}
		seen := map[string]bool{}
		for _, m := range emptyView().add(all...) {
			if seen[m.ID] || m.Err == nil && len(m.Addresses) == 0 { // it would get the worker's address
				t.Errorf("got %+v", m)
			}
			seen[m.ID] = true
		}
	})
}

func TestThePodsOfOneReplicaSetHaveOneRelease(t *testing.T) {
	for name, want := range map[string]string{"web-7d4b9c6f85-xk2pq": "web-7d4b9c6f85", "db-0": "", "log-agent-xk2pq": ""} {
		if got := releaseOf(name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
