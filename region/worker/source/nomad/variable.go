package nomad

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/region/worker/source/internal/consulnomad"
)

// metaOf returns the meta of a block. A registration has none, so the variables are filled in here.
// A key with an unknown variable is left out, with a warning. A setting stays, and so becomes an
// error: the machine must not be published without it.
func (e *entry) metaOf(b block, s service) (meta map[string]string, warning string) {
	given := b.Meta
	if e.DeploymentStatus.Canary && len(b.CanaryMeta) > 0 {
		given = b.CanaryMeta
	}
	meta = map[string]string{}
	for _, written := range slices.Sorted(maps.Keys(given)) {
		key := e.expand(written, b, s)
		value := e.expand(given[written], b, s)
		unknown := cmp.Or(variable.FindString(key), variable.FindString(value))
		if unknown == "" || consulnomad.IsSetting(key) {
			meta[key] = value
		} else if warning == "" {
			warning = fmt.Sprintf("meta %.80q: only Nomad knows the value of %.80q: put it into a tag instead", key, unknown)
		}
	}
	return meta, warning
}

// expand fills in the variables whose values are in the allocation. The others stay as they are.
func (e *entry) expand(text string, b block, s service) string {
	if !strings.Contains(text, "${") {
		return text
	}
	values := e.variables(b, s)
	return variable.ReplaceAllStringFunc(text, func(match string) string {
		if value, ok := values[match[len("${"):len(match)-len("}")]]; ok {
			return value
		}
		return match
	})
}

// notInName matches the characters of labels and keys that become "_" in the name of a variable.
var notInName = regexp.MustCompile(`[^a-zA-Z0-9_.]`)

// variables returns the variables of a block by their names.
func (e *entry) variables(b block, s service) map[string]string {
	_, index, _ := strings.Cut(e.Name[max(0, strings.LastIndex(e.Name, "[")):], "[") // the name is JOB.GROUP[INDEX]
	values := map[string]string{
		"NOMAD_ALLOC_ID":       e.ID,
		"NOMAD_SHORT_ALLOC_ID": e.shortID(),
		"NOMAD_ALLOC_NAME":     e.Name,
		"NOMAD_ALLOC_INDEX":    strings.TrimSuffix(index, "]"),
		"NOMAD_GROUP_NAME":     e.TaskGroup,
		"NOMAD_JOB_ID":         e.Job.ID,
		"NOMAD_JOB_NAME":       e.Job.Name,
		"NOMAD_NAMESPACE":      e.Namespace,
		"NOMAD_REGION":         e.Job.Region,
		"NOMAD_DC":             s.Datacenter,
		"node.region":          e.Job.Region,
		"node.datacenter":      s.Datacenter,
		"node.unique.id":       e.NodeID,
		"node.unique.name":     e.NodeName,
	}
	set := func(prefix, name, value string) { values[prefix+notInName.ReplaceAllString(name, "_")] = value }
	for _, p := range e.AllocatedResources.Shared.Ports {
		port := strconv.Itoa(p.Value)
		set("NOMAD_HOST_PORT_", p.Label, port)
		set("NOMAD_PORT_", p.Label, strconv.Itoa(cmp.Or(max(p.To, 0), p.Value)))
		set("NOMAD_IP_", p.Label, p.HostIP)
		set("NOMAD_ADDR_", p.Label, net.JoinHostPort(p.HostIP, port))
		values["NOMAD_HOST_IP_"+p.Label] = p.HostIP
		values["NOMAD_HOST_ADDR_"+p.Label] = net.JoinHostPort(p.HostIP, port)
	}
	metas := []map[string]string{e.Job.Meta, e.group.Meta} // a later one overrides
	if i := slices.IndexFunc(e.group.Tasks, func(t task) bool { return t.Name == b.owner }); i >= 0 {
		values["NOMAD_TASK_NAME"] = b.owner
		metas = append(metas, e.group.Tasks[i].Meta)
	}
	for _, meta := range metas {
		for _, key := range slices.Sorted(maps.Keys(meta)) {
			set("NOMAD_META_", strings.ToUpper(key), meta[key])
			set("NOMAD_META_", key, meta[key])
		}
	}
	return values
}
