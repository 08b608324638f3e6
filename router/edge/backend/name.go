package backend

import (
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

// SplitName splits APP+TAG/SERVICE, in which the tag and the service are optional. It drops the port
// of APP:PORT, which targets of gRPC often have: each machine says on which port it listens.
func SplitName(name string) (app, tag, service string) {
	app, service, _ = strings.Cut(name, "/")
	if host, port, found := strings.Cut(app, ":"); found {
		if _, err := strconv.ParseUint(port, 10, 16); err == nil {
			app = host
		}
	}
	app, tag = endpoint.SplitTag(app)
	return app, tag, service
}
