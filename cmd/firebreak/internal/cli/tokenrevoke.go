package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/access/tokenadmin"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
)

// revokedToken is the answer of token revoke.
type revokedToken struct {
	ID           string      `json:"id"`
	Hosts        []tokenHost `json:"hosts"`
	HostsRevoked bool        `json:"hosts_revoked"`
}

type tokenHost struct {
	Name    string `json:"name"`
	Address string `json:"address"`
}

// maxTokenHosts limits the table. An autoscaling group may have used one token thousands of times.
const maxTokenHosts = 100

func tokenRevokeCommand(e *env) *cobra.Command {
	var hosts, force bool
	c := e.withTargetFlags(&cobra.Command{
		Use: "revoke ID", Short: "Revoke a join token",
		Long: `Revoke a join token. ID is from 'token list', or is the token itself. The
command lists the hosts that have used the token and still have a valid
certificate, the newest first. They stay in the fleet.

If the token was stolen, read that list, and then run the command again with
--hosts. That revokes all of these hosts, including your own. To revoke only
one, use 'firebreak revoke NAME'.

Exits with 1 if --hosts needs --force, and with 3 if there is no such token.`,
		Annotations: jsonhelp.Section(tokenRevokeJSON),
		Example: `  firebreak token revoke 3f9a1c0b77de
  firebreak token revoke 3f9a1c0b77de --hosts`,
		// Further arguments are accepted, because the error about them would repeat a pasted token.
		Args: cobra.MinimumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			return revokeToken(c.Context(), e, strings.Join(args, " "), hosts, force)
		},
	}, aRouter|aNode)
	c.Flags().BoolVar(&hosts, "hosts", false, "also revoke every host that has used the token")
	c.Flags().BoolVar(&force, "force", false,
		"with --hosts: revoke even the last gateway of a region, the last router or the last global node")
	return c
}

// revokeToken revokes the token before it lists the hosts, so that none joins in between.
func revokeToken(ctx context.Context, e *env, text string, hosts, force bool) error {
	switch {
	case strings.Count(text, token.Prefix) > 1:
		return exit.Usagef("give one token at a time")
	case force && !hosts:
		return exit.Usagef("for a token, --force applies only to --hosts: omit it")
	}
	id, err := tokenadmin.RevokeToken(ctx, e.client, text)
	if err != nil {
		return err
	}
	members, err := tokenadmin.HostsOfToken(ctx, e.client, id)
	if err != nil {
		return fmt.Errorf("token %s is revoked, but its hosts could not be listed: %w", id, err)
	}
	if hosts {
		if err := tokenadmin.RevokeHosts(ctx, e.client, members, force); err != nil {
			return fmt.Errorf("token %s is revoked, but hosts that used it are not: %w", id, err)
		}
	}
	out := revokedToken{ID: id, Hosts: []tokenHost{}, HostsRevoked: hosts}
	for _, m := range members {
		out.Hosts = append(out.Hosts, tokenHost{statussurvey.Path(m.ID), m.Address})
	}
	return e.print(out, func() error { return printRevokedToken(&e.printer, out) })
}

func printRevokedToken(p *printer, t revokedToken) error {
	if len(t.Hosts) == 0 {
		return p.line("token %s is revoked; no host with a valid certificate has joined with it", t.ID)()
	}
	fate := "stay"
	if t.HostsRevoked {
		fate = "are revoked too"
	}
	var rows [][]string
	for _, h := range t.Hosts[:min(len(t.Hosts), maxTokenHosts)] {
		rows = append(rows, []string{h.Name, h.Address})
	}
	err := errors.Join(p.line("token %s is revoked; the hosts that have joined with it %s", t.ID, fate)(),
		p.table([]string{"HOST", "ADDRESS"}, rows))
	if more := len(t.Hosts) - len(rows); more > 0 {
		p.note("and %d more: -o json lists all", more)
	}
	if !t.HostsRevoked {
		p.note("to revoke these hosts too: firebreak revoke %s --hosts", t.ID)
		return err
	}
	p.note("their machines lose their traffic; the fleet expects the hosts until 'firebreak leave NAME...' removes them")
	if strings.HasPrefix(t.Hosts[0].Name, "global/") {
		p.note("their disks have the fleet's issuing key, so replace the certificate authority: see 'firebreak authority --help'")
	}
	return err
}

const tokenRevokeJSON = `
id | the token that was revoked
hosts | the hosts that have used the token and had a valid certificate, the newest first:
  name, address |
hosts_revoked | true with --hosts
`
