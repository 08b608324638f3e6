// Package proxyconfig has the configurations with which proxies route by an edge. The package
// installs them, `firebreak template --example` prints them, and the tests run them with the
// real proxies.
//
// Each proxy gives up connecting after 1 s, and tries another machine. It repeats a request that
// may have arrived only if that is safe, and on few machines, because the request may be what
// crashes them. The proxies pass WebSockets on. They wait 15 minutes for data, and repeat nothing after
// that time.
//
// Each file states its own limits, except grpc-xds.json, because JSON has no comments. A gRPC client
// calls only machines that are connected, and does not repeat a call that may have arrived. If a
// host dies, calls on its connections fail once the client's keepalive times out.
//
// The templates are part of the program: see [ReadTemplate]. So they may use whatever this program has.
//
// [Includes] tells whether a user's own configuration loads the file that an edge writes.
//
// This package is not a supported API: any release may change it.
package proxyconfig

import (
	"embed"
	"io/fs"
	"path/filepath"
	"strings"
)

// AllAppsGuard is the action with which the example templates refuse the value "*" of the key apps.
const AllAppsGuard = "{{$.RefuseAllApps -}}"

//go:embed files
var files embed.FS

// Names returns the names of the examples, sorted: the names of their files up to the first
// dot.
func Names() (names []string) {
	entries, _ := files.ReadDir("files") // it is embedded
	for _, e := range entries {
		name, _, _ := strings.Cut(e.Name(), ".")
		names = append(names, name)
	}
	return names
}

// Text returns an example, and whether there is one with this name.
func Text(name string) (string, bool) {
	entries, _ := files.ReadDir("files")
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), name+".") {
			text, err := fs.ReadFile(files, "files/"+e.Name())
			return string(text), err == nil
		}
	}
	return "", false
}

// EnvoySocket returns where an edge serves xDS to the Envoy that has its listeners from a file.
func EnvoySocket(listeners string) string {
	return filepath.Join(filepath.Dir(listeners), "firebreak.sock")
}
