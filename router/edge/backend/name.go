package backend

import (
	"strconv"
	"strings"
)

// SplitName splits APP/SERVICE. The service of APP is empty. It drops the port of APP:PORT,
// which targets of gRPC often have: each machine says on which port it listens.
func SplitName(name string) (app, service string) {
	app, service, _ = strings.Cut(name, "/")
	if host, port, found := strings.Cut(app, ":"); found {
		if _, err := strconv.ParseUint(port, 10, 16); err == nil {
			app = host
		}
	}
	return app, service
}
