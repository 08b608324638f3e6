package template

import (
	"regexp"
	"strings"

	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/settings"
)

// nginxHeader matches a directive that sets a header, and captures the module and the header's name.
var nginxHeader = regexp.MustCompile(`^(\w+)_set_header\s+["']?([^\s"']+)`)

// nginxParams matches the directive that includes Debian's headers.
var nginxParams = regexp.MustCompile(`^include\s+["']?(/etc/nginx/)?proxy_params["']?\s*;`)

// NginxHeaders returns the directives that set the route's request headers, from pairs such as
// "Host $host". It leaves out the headers of the settings, because nginx would send both values.
func (r Route) NginxHeaders(module string, pairs ...string) string {
	own := nginxHeadersIn(r.Settings, module)
	var out strings.Builder
	for _, pair := range pairs {
		if name, _, _ := strings.Cut(pair, " "); !own[strings.ToLower(name)] {
			out.WriteString("\n        " + module + "_set_header " + pair + ";")
		}
	}
	return out.String()
}

// NginxRemovals is NginxHeaders for the headers that no client may send to an app.
func (r Route) NginxRemovals(module string) string {
	pairs := make([]string, len(backend.RemovedHeaders))
	for i, name := range backend.RemovedHeaders {
		pairs[i] = name + " ''"
	}
	return r.NginxHeaders(module, pairs...)
}

// nginxHeadersIn returns, in lower case, the headers that settings set outside nested blocks. The module
// is proxy or grpc.
func nginxHeadersIn(text, module string) map[string]bool {
	set := map[string]bool{}
	for _, statement := range settings.NginxStatements(text) {
		if m := nginxHeader.FindStringSubmatch(statement); m != nil && m[1] == module {
			set[strings.ToLower(m[2])] = true
		}
		if module == "proxy" && nginxParams.MatchString(statement) {
			set["host"] = true
			set["x-real-ip"] = true
			set["x-forwarded-for"] = true
			set["x-forwarded-proto"] = true
		}
	}
	return set
}
