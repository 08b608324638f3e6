package cli

import (
	"fmt"
	"net"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/proxywiring"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func addProxyFlags(c *cobra.Command, o *proxywiring.Options) {
	f := c.Flags()
	f.StringVar(&o.Kind, "proxy", "", "serve routes with this installed proxy: "+strings.Join(config.ProxyKinds(), ", "))
	f.StringSliceVar(&o.Domains, "domain", nil, "serve only routes in this domain (repeatable)")
	f.StringVar(&o.ACME, "acme", "", "directory URL of the CA for Caddy or Traefik, or off; a new proxy uses Let's Encrypt")
	f.StringVar(&o.Private, "private", "", "serve calls between apps; =only serves nothing else, =off stops it")
	f.Lookup("private").NoOptDefVal = "on"
	_ = c.RegisterFlagCompletionFunc("proxy", cobra.FixedCompletions(config.ProxyKinds(), cobra.ShellCompDirectiveNoFileComp)) // the flag exists
}

// checkPrivateValue refuses "--private only", whose second word would count as the token.
func checkPrivateValue(o proxywiring.Options, args []string) error {
	for _, arg := range args {
		if o.Private != "" && (arg == "on" || arg == "only" || arg == "off") {
			return exit.Usagef("the value of --private needs an equals sign: --private=%s", arg)
		}
	}
	return nil
}

// printProxy says what the proxy serves, and what the user does next.
func printProxy(p *printer, r *join.ProxyResult) {
	if r == nil {
		return
	}
	public := strings.Join(strings.Fields(r.HTTP+" "+r.HTTPS), " and ")
	if public != "" {
		fmt.Fprintf(p.out, "%s serves routes at %s ('journalctl -u %s' has its log)\n", r.Kind, public, r.Unit)
	}
	switch {
	case r.HTTPS == "":
	case r.ACME == proxywiring.LetsEncrypt:
		fmt.Fprintln(p.out, "It gets certificates from Let's Encrypt, and accepts that CA's terms for you; --acme changes that.")
	case r.ACME != "":
		fmt.Fprintf(p.out, "It gets certificates from %s.\n", r.ACME)
	case r.Certificates != "":
		fmt.Fprintf(p.out, "It asks no CA. For HTTPS, put certificates and their keys in %s.\n", r.Certificates)
	}
	if r.Health != "" {
		fmt.Fprintf(p.out, "For DNS failover or a balancer, it answers health checks by HTTP at %s.\n", r.Health)
	}
	if ip, _, err := net.SplitHostPort(r.Private); err == nil {
		fmt.Fprintf(p.out, "Containers on this host with 'dns: %s' reach apps at http://APP.firebreak.internal.\n", ip)
	}
	if public != "" {
		fmt.Fprintln(p.out, "Next, point a name at this host in DNS, open the routes' ports, and run on a worker:\n"+
			"  docker run -d --restart unless-stopped -p 8080 -l firebreak.app=shop -l firebreak.route=shop.example.com IMAGE")
	}
}
