package configcheck

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

// checkEnvoy returns an error if Envoy would not get the settings of routes, because it does not call the edge's socket.
func checkEnvoy(listeners, settings string) (notes []string, _ error) {
	if files, _ := os.ReadDir(settings); len(files) == 0 || listeners == "" {
		return nil, nil
	}
	socket := proxyconfig.EnvoySocket(listeners)
	bootstrap := filepath.Join(filepath.Dir(listeners), "firebreak.yaml") // as join writes it
	step := "give the cluster firebreak.xds the address {pipe: {path: " + socket + "}}, restart the edge, and then Envoy"
	text, err := os.ReadFile(bootstrap)
	switch {
	case err != nil:
		return []string{"Envoy gets the settings of routes only by a socket. Unless it uses that: " + step}, nil
	case strings.Contains(string(text), socket):
		return nil, nil
	}
	return nil, fmt.Errorf("the routes of Envoy would get no more changes, because it gets their settings only by a socket: "+
		"run 'firebreak join --proxy envoy', which restarts both. If you have edited %s, %s", bootstrap, step)
}
