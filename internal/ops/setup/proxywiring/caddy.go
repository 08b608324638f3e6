package proxywiring

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

const (
	caddyfile   = "/etc/caddy/Caddyfile"
	caddyOutput = "/etc/caddy/firebreak.caddy"

	installCaddy = "install a current Caddy from https://caddyserver.com/docs/install"

	// caddyImport has a pattern, so that Caddy also starts without the file.
	caddyImport  = "import /etc/caddy/firebreak*.caddy"
	caddyComment = "\n# Firebreak's routes. 'firebreak leave' removes these lines.\n"
)

var caddyImports = regexp.MustCompile(`(?m)^[ \t]*import\s+(/etc/caddy/|\./)?(firebreak)?\*?\.caddy\b`)

// CheckCaddy returns an error unless a program is a Caddy that the shipped template supports.
func CheckCaddy(ctx context.Context, program string) error {
	const oldestMinor = 11
	output, err := run(ctx, program, "version")
	if err != nil {
		return fmt.Errorf("cannot tell the release of Caddy: %w", err)
	}
	version, _, _ := strings.Cut(strings.TrimSpace(output), " ")
	var minor int
	if _, err := fmt.Sscanf(strings.TrimPrefix(version, "v"), "2.%d", &minor); err != nil || minor < oldestMinor {
		return fmt.Errorf("%s has the version %q, but routes need Caddy 2.%d or later: %s, keep your Caddyfile, "+
			"restart Caddy, and run this command again", program, version, oldestMinor, installCaddy)
	}
	return nil
}

func (p *Plan) prepareCaddy(ctx context.Context) error {
	if err := CheckCaddy(ctx, p.program); err != nil {
		return err
	}
	if err := p.checkUnit(ctx, caddyfile); err != nil {
		return err
	}
	if p.Edge.DNS.Listen == "" {
		return fmt.Errorf("caddy finds machines by DNS: set dns.listen = \"127.0.0.1:7753\" in %s", p.layout.ConfigFile(config.RoleEdge))
	}
	main := p.layout.SystemPath(caddyfile)
	for _, t := range p.Edge.Templates {
		if t.To == main && !caddyImports.MatchString(read(main)) {
			return fmt.Errorf("the edge writes %s: add the line '%s' at the end of %s", main, caddyImport, t.From)
		}
	}
	if site := siteWithoutBraces(read(main)); site != "" {
		return fmt.Errorf("%s can have only one site: put { and } around the lines below %q", main, site)
	}
	if p.proposesCount {
		if err := p.checkCaddyCounts(ctx, main); err != nil {
			p.leaveCountingOff(err)
		}
	}
	p.account = p.unitUser(ctx)
	// As root, the check would create log files that Caddy cannot write.
	p.template.Check = "runuser -u " + p.account + " -- caddy validate --config " + main
	p.precheck = p.template.Check
	p.template.Reload = "systemctl reload caddy"
	return nil
}

// siteWithoutBraces returns the address of a Caddyfile's first site if that has no braces, or "". Such a
// site takes all further lines as its own.
func siteWithoutBraces(text string) string {
	depth := 0
	site := ""
	for line := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
		line, _, _ = strings.Cut(line, "#")
		line = strings.TrimSpace(line)
		switch {
		case line == "":
		case site != "" && line != "{":
			return site
		case site == "" && (depth > 0 || line[0] == '(' || line == "{"): // a snippet, or the global options
			depth += strings.Count(line, "{") - strings.Count(line, "}")
		case strings.HasSuffix(line, "{"):
			return ""
		case !strings.HasPrefix(line, "import ") && !strings.HasSuffix(line, ","):
			site = line
		}
	}
	return site
}

// setCaddyImport adds the routes to the Caddyfile, or takes them out. It reports whether that was a change.
func setCaddyImport(l installation.Layout, wanted bool) (bool, error) {
	path := realPath(l, caddyfile)
	old, err := identity.ReadRegular(path)
	if err != nil {
		return false, err
	}
	const lines = caddyComment + caddyImport + "\n"
	text := string(old)
	// A second import would define each site twice. In doubt, the text of the Caddyfile decides.
	imported, _ := proxyconfig.Includes("caddy", l.SystemPath(caddyfile), l.SystemPath(caddyOutput))
	if !wanted {
		text = strings.TrimSuffix(text, lines)
		text = strings.Replace(text, lines, "\n", 1) // the user has added a site below them
	} else if !imported && !caddyImports.MatchString(text) {
		text += lines
	}
	if text == string(old) {
		return false, nil
	}
	return true, identity.ReplaceFile(path, []byte(text), 0o644)
}
