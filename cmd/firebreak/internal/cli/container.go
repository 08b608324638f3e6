package cli

import (
	"path/filepath"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
)

// ownProcess returns how to reach a process that keeps all its files in a container's volume, or in the
// directory state there, as the Kubernetes manifests do. Unless useCertificate is set, only a socket counts.
func ownProcess(volume string, useCertificate bool) client.Settings {
	for _, dir := range []string{volume, filepath.Join(volume, "state")} {
		for _, role := range config.Roles() {
			f, _ := installation.Layout{Config: dir}.Load(role) // the process reports an invalid file
			if node, ok := f.(*config.Region); ok && node.Socket != "" {
				return client.Settings{Socket: node.Socket}
			}
			if f != nil && useCertificate {
				return withOwnCertificate(f)
			}
		}
	}
	return client.Settings{}
}

// withOwnCertificate leads to the process itself. An edge has no API, so it leads to the edge's routers.
func withOwnCertificate(f config.File) client.Settings {
	files := f.Shared().TLS.Files()
	s := client.Settings{Cert: files.Cert, Key: files.Key, CA: files.CA}
	switch f := f.(type) {
	case *config.Edge:
		learned, _ := renewal.ReadLearned(files) // the edge also goes on without a damaged file
		s.Router = network.Distinct(learned.Routers, network.Without(f.Routers, learned.Gone...))
	case *config.Router:
		s.Router = []string{installation.OwnGRPC(f)}
	default:
		s.Node = installation.OwnGRPC(f)
	}
	return s
}
