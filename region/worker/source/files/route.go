package files

import (
	"fmt"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routecheck"
	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
)

// routes returns the well-formed routes of a file. Any other only warns.
func (p *parser) routes(k keys) (routes []string) {
	p.warnOfMisplacedRoutes(k)
	values, isList := k.Route.([]any)
	if !isList && k.Route != nil {
		values = []any{k.Route}
	}
	for _, value := range values {
		text, isText := value.(string)
		if !isText {
			p.refuse(`want a string or a list of strings, such as ["shop.example.com", "example.com/admin=admin"]`)
		}
		for _, one := range routecheck.Split(text) {
			if _, err := route.ParseLabel(one); err != nil {
				p.refuse(strings.TrimPrefix(err.Error(), "route "))
			} else {
				routes = append(routes, one)
			}
		}
	}
	return routes
}

// warnOfMisplacedRoutes finds a route that was appended to a file, and so landed in its last table. In
// a [[service]] it must not count, because that service is often for administrators.
func (p *parser) warnOfMisplacedRoutes(k keys) {
	const move = "move the line 'route' above the file's first [table]"
	for i, s := range k.Services {
		if s.Route != nil {
			p.warn(fmt.Sprintf("service[%d]", i+1), move+`; to lead it to this service, write route = "HOST=SERVICE" there`)
		}
	}
	value := k.Metadata["route"]
	if list, _ := value.([]any); len(list) > 0 {
		value = list[0]
	}
	text, _ := value.(string)
	if label, _ := route.ParseLabel(text); k.Route == nil && strings.Contains(label.Host, ".") && p.hasLine("metadata.route") {
		p.warn("metadata.route", move+`; if it is metadata, write route = "" there`)
	}
}

// refuse records why a route is left out.
func (p *parser) refuse(text string) {
	if len(p.refused) < maxProblems {
		p.refused = append(p.refused, configfile.Problem{Key: "route", Text: text})
	}
}

// warn records a problem with which the machine is still published.
func (p *parser) warn(key, text string) {
	if len(p.ignored) < maxProblems {
		p.ignored = append(p.ignored, configfile.Locate(p.path, p.text, []configfile.Problem{{Key: key, Text: text}})...)
	}
}

// hasLine reports whether a key has a line of its own, unlike a key of an inline table.
func (p *parser) hasLine(key string) bool {
	return configfile.Locate(p.path, p.text, []configfile.Problem{{Key: key}})[0].Line > 0
}
