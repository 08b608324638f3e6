//go:build integration

package hosts

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// ports has the host port of each container, by its full id.
type ports map[string]string

func (w *world) portsOf(h worker) ports {
	const format = `{{.Id}}={{(index .NetworkSettings.Ports "8080/tcp" 0).HostPort}}`
	all := ports{}
	for line := range strings.FieldsSeq(run(w.t, h.Host, "docker inspect --format '"+format+"' $(docker ps --all --quiet)")) {
		id, port, _ := strings.Cut(line, "=")
		all[id] = port
	}
	return all
}

// swapPortsAtNextStart returns the ports that the containers of a host will have after Docker's next
// start: each gets that of the next. They must all be of different apps.
//
// Docker assigns ports in the order in which the containers happen to start, so two swap theirs at about
// every second boot. To make that certain, a drop-in writes the ports into Docker's files before it
// starts. The containers still start by their restart policy, as early as ever. The drop-in skips
// containers that a deploy has removed since.
func (w *world) swapPortsAtNextStart(h worker) ports {
	before := w.portsOf(h)
	ids := slices.Sorted(maps.Keys(before))
	if len(ids) < 2 {
		w.t.Fatalf("%s has %d containers, which cannot swap their ports", h.Name, len(ids))
	}
	after := ports{}
	dropIn := "[Service]\n"
	for i, id := range ids {
		after[id] = before[ids[(i+1)%len(ids)]]
		dropIn += fmt.Sprintf(`ExecStartPre=-sed -i 's/"HostPort":"[0-9]*"/"HostPort":"%s"/' /var/lib/docker/containers/%s/hostconfig.json`+"\n",
			after[id], id)
	}
	must(w.t, h.Write(w.t.Context(), "/etc/systemd/system/docker.service.d/swap.conf", []byte(dropIn)))
	run(w.t, h.Host, "systemctl daemon-reload")
	return after
}
