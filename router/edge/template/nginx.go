package template

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/mention"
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

// NginxLevel returns the block of nginx's configuration in which a further access_log leaves the user's own as it
// is: "http" or "server". It returns "" if there is none. The patterns name nginx.conf, as for MentionedApps.
func (c *Counting) NginxLevel(patterns ...string) string {
	if c.nginxLevel == nil {
		c.nginxLevel = new(c.findNginxLevel(patterns))
	}
	return *c.nginxLevel
}

func (c *Counting) findNginxLevel(patterns []string) string {
	in := c.pass.inputs
	logs := in.nginxLogs.AccessLogs(in.to, patterns)
	c.pass.outdated = append(c.pass.outdated, func() bool { return logs != in.nginxLogs.AccessLogs(in.to, patterns) })
	for dir := filepath.Dir(aliveLinkOf(in.to)); dir != "/" && os.Geteuid() == 0; dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && info.Mode()&0o001 == 0 { // the workers of nginx are not root
			c.obstruct("nginx cannot see that it runs: run 'chmod o+x %s', and restart the edge", dir)
		}
	}
	switch logs {
	case mention.LogsOn: // one in a server would replace the inherited ones
		return "http"
	case mention.LogsOff: // that turns off all of its block
		return "server"
	}
	c.obstruct("counting would replace the default access log of nginx: write an access_log into the block http of the nginx.conf "+
		"in or above %s, or 'access_log off;'", filepath.Dir(in.to))
	return ""
}

// NginxNeedsLog reports whether the settings of a route replace the inherited access logs, so that its location
// must name the edge's again.
func (c *Counting) NginxNeedsLog(r Route) bool {
	logs := mention.LogsIn(settings.NginxStatements(r.Settings))
	if logs == mention.LogsOff {
		c.obstruct("'access_log off' in the settings of %v also turns off counting there: write 'access_log /dev/null;' instead", r)
	}
	return logs == mention.LogsOn
}
