//go:build integration

package hosts

import "strings"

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
