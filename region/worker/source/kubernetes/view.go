package kubernetes

import (
	"maps"
	"slices"
	"sync"

	"github.com/firebreak-dev/firebreak/region/worker"
)

// view is what the source knows of the cluster. It is safe for concurrent use.
type view struct {
	names   []string // of the namespaces, sorted
	changed func()   // called after each change of a complete view

	mu         sync.Mutex
	namespaces map[string]*namespace // those about which the server has answered
	listed     int                   // machines in the last list
}

// objectSet holds objects by resource and name.
type objectSet map[*resource]map[string]*object

type namespace struct {
	objects   objectSet
	forbidden error           // why there are no objects
	apps      map[string]*app // as of the last list; an app whose objects are the same is not described again
}

func newView(names []string, changed func()) *view {
	return &view{names: names, changed: changed, namespaces: map[string]*namespace{}}
}

func (v *view) isComplete() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return len(v.namespaces) == len(v.names)
}

func (v *view) replace(name string, n *namespace) {
	v.mu.Lock()
	old := v.namespaces[name]
	v.namespaces[name] = n
	v.mu.Unlock()
	stillForbidden := old != nil && old.forbidden != nil && n.forbidden != nil
	if !stillForbidden && v.isComplete() {
		v.changed()
	}
}

func (v *view) apply(name string, r *resource, e event) {
	v.mu.Lock()
	if byName := v.namespaces[name].objects[r]; e.Type == "DELETED" {
		delete(byName, e.Object.Metadata.Name)
	} else {
		byName[e.Object.Metadata.Name] = e.Object
	}
	v.mu.Unlock()
	if v.isComplete() {
		v.changed()
	}
}

// machines returns the machines of a complete view, or an error if all namespaces are forbidden. The caller
// must not modify them.
func (v *view) machines() ([]worker.Machine, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	list := make([]worker.Machine, 0, v.listed+v.listed/20) // with room for new pods
	forbidden := 0
	for _, name := range v.names {
		n := v.namespaces[name]
		if n.forbidden != nil {
			forbidden++
			list = append(list, worker.Machine{ID: name + ".*", Err: n.forbidden, KeepPrefix: name + "."})
			continue
		}
		apps := n.groupByApp(name)
		for _, key := range slices.Sorted(maps.Keys(apps)) {
			a := apps[key]
			first := len(list)
			if old := n.apps[key]; old != nil && slices.EqualFunc(old.exports, a.exports, export.equal) {
				list = append(list, old.machines...)
			} else {
				list = a.describe(list)
			}
			a.machines = list[first:]
		}
		n.apps = apps
	}
	if forbidden == len(v.names) {
		return nil, v.namespaces[v.names[0]].forbidden
	}
	v.listed = len(list)
	return list, nil
}

// export is a labelled Service with its EndpointSlices, sorted by name.
type export struct {
	namespace string
	service   *object
	slices    []*object
}

// name returns NAMESPACE/SERVICE.
func (e export) name() string { return e.namespace + "/" + e.service.Metadata.Name }

func (e export) equal(o export) bool {
	return e.service == o.service && slices.Equal(e.slices, o.slices)
}

// groupByApp leaves out a slice whose Service has not arrived, or was replaced by another of that name.
func (n *namespace) groupByApp(namespace string) map[string]*app {
	slicesOf := map[*object][]*object{}
	for _, name := range slices.Sorted(maps.Keys(n.objects[endpointSlices])) {
		slice := n.objects[endpointSlices][name]
		service := n.objects[services][slice.Metadata.Labels[serviceLabel]]
		if owners := slice.Metadata.OwnerReferences; service != nil && (len(owners) == 0 || owners[0].UID == service.Metadata.UID) {
			slicesOf[service] = append(slicesOf[service], slice)
		}
	}
	apps := map[string]*app{}
	for _, name := range slices.Sorted(maps.Keys(n.objects[services])) {
		service := n.objects[services][name]
		key := service.Metadata.Labels[appLabel]
		if apps[key] == nil {
			apps[key] = &app{namespace: namespace, name: key}
		}
		apps[key].exports = append(apps[key].exports, export{namespace, service, slicesOf[service]})
	}
	return apps
}
