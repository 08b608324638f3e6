package routewire

import clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"

// MaxSettingsBytes limits the names of settings files in one edge's report.
const MaxSettingsBytes = 64 << 10

// SettingsWithin returns the first files of a report that fit into so many bytes, and nil for nil.
func SettingsWithin(r *clusterv1.RouteSettings, bytes int) *clusterv1.RouteSettings {
	if r == nil {
		return nil
	}
	out := &clusterv1.RouteSettings{}
	for _, file := range r.GetFiles() {
		bytes -= len(file) + 3 // with its tag and length
		if bytes < 0 {
			break
		}
		out.Files = append(out.Files, file)
	}
	return out
}
