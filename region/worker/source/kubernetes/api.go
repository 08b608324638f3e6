package kubernetes

import (
	"encoding/json"
	"errors"
)

// The labels that select objects. Kubernetes copies the labels of a Service to its EndpointSlices.
const (
	appLabel     = "firebreak.app"
	serviceLabel = "kubernetes.io/service-name"

	// ownSlices leaves out imported and mirrored slices, whose endpoints are not pods of this cluster.
	ownSlices = "endpointslice.kubernetes.io/managed-by=endpointslice-controller.k8s.io"
)

// resource is a kind of object that the source reads.
type resource struct{ kind, group, plural, selector string }

var (
	services       = &resource{"Service", "/api/v1", "services", appLabel}
	endpointSlices = &resource{"EndpointSlice", "/apis/discovery.k8s.io/v1", "endpointslices", appLabel + "," + ownSlices}
)

// object is a Service or an EndpointSlice. It is never modified after it is decoded.
type object struct {
	Metadata struct {
		Name, UID, ResourceVersion string
		CreationTimestamp          string // in UTC and whole seconds, so it sorts as text
		Labels, Annotations        map[string]string
		OwnerReferences            []reference
	}

	// Of a Service.
	Spec struct {
		Type       string
		Selector   map[string]string
		Ports      []port
		IPFamilies []string
	}
	Status struct {
		LoadBalancer struct {
			Ingress []struct{ IP, Hostname string }
		}
	}

	// Of an EndpointSlice.
	Ports     []port
	Endpoints []sliceEndpoint
}

type reference struct{ Name, UID string }

type port struct {
	Name, Protocol, AppProtocol string
	Port                        int
	TargetPort                  any // of a Service: a number or a name
}

type sliceEndpoint struct {
	Addresses  []string // only the first has a meaning
	TargetRef  reference
	Conditions struct {
		Ready, Serving *bool // nil means true
		Terminating    bool
	}
}

// page is a part of a list.
type page struct {
	Kind     string
	Metadata struct{ ResourceVersion, Continue string }
	Items    []*object
}

var errUnexpected = errors.New("unexpected answer from the Kubernetes API server: check that the key 'kubernetes.server' names one")

// decodePage refuses other JSON than a list of r, which would otherwise count as an empty list.
func decodePage(r *resource, body []byte) (page, error) {
	var p page
	if json.Unmarshal(body, &p) != nil || p.Kind != r.kind+"List" || p.Metadata.ResourceVersion == "" {
		return page{}, errUnexpected
	}
	for _, item := range p.Items {
		if item == nil || item.Metadata.Name == "" {
			return page{}, errUnexpected
		}
	}
	return p, nil
}

// event is one line of a watch.
type event struct {
	Type   string // ADDED, MODIFIED, DELETED or BOOKMARK
	Object *object
}

// decodeEvent returns an event of the type ERROR as a refusal.
func decodeEvent(line []byte) (event, error) {
	var e event
	err := json.Unmarshal(line, &e) // sets Type even if the object is a Status, which does not fit
	switch e.Type {
	case "ERROR":
		var failure struct{ Object refusal }
		if json.Unmarshal(line, &failure) == nil {
			return event{}, failure.Object.explain("")
		}
	case "ADDED", "MODIFIED", "DELETED", "BOOKMARK":
		if err == nil && e.Object != nil && e.Object.Metadata.ResourceVersion != "" {
			return e, nil
		}
	}
	return event{}, errUnexpected
}
