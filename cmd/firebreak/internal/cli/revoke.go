package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/access/tokenadmin"
	"github.com/firebreak-dev/firebreak/internal/ops/access/useraccess"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
)

const revokeHelp = `Lock out a host, a colleague or a token. NAME is one of these:

    a host       NAME, REGION/NAME, global/NAME, router/NAME or edge/NAME
    an operator  NAME or operator/NAME
    a reader     NAME, as in 'firebreak access list'
    a token      its id from 'firebreak token list', or the token itself
    a client     client/NAME, such as Prometheus

If NAME fits several of them, the command changes nothing, and prints a command
for each. If a region is named like a role, write region/REGION/NAME.

A host's machines lose their traffic within seconds. Its rows stay until you run
'firebreak leave NAME'. It can join again with a token, so also revoke its token
if that is still active. A reader can be invited again.

An operator's tokens and invitations end too. If one is for short-lived hosts,
you must choose with --autoscaling-tokens. For an operator or a token, the
command lists the hosts and readers that it has admitted. They stay, as do an
operator's revocations. After a theft, follow docs/runbooks/stolen-key.md.

Operators, clients and some processes have manually issued certificates. Their
revocation is permanent: every certificate that is ever issued manually for that
name is rejected. A bare NAME finds only an operator who has created a token or
run 'firebreak status'. With a role, the command revokes even a name that the
fleet has never seen, and says so.

Within seconds, every process that can reach a global node closes its
connections to the certificate's owner, and rejects the certificate from then
on, even after a restart. A process with a manually issued certificate may take
five minutes to notice the fleet's first issuing key. A Go proxy needs
catalog.Config.Cert instead of Config.TLS. Commands, psql and Prometheus do not
check revocations.

Exits with 1 if --force or --autoscaling-tokens is needed, with 2 if NAME is
ambiguous, and with 3 if NAME is unknown.`

func revokeCommand(e *env) *cobra.Command {
	var cfg tokenadmin.RevokeConfig
	var hosts bool
	c := e.withTargetFlags(&cobra.Command{
		Use: "revoke NAME", Short: "Lock out a host, a colleague or a token",
		Long:        revokeHelp,
		Annotations: jsonhelp.Section(revokeJSON, revokedOperatorJSON, "For a token, only:"+tokenRevokeJSON),
		Example: `  firebreak revoke iad-3
  firebreak revoke operator/alice
  firebreak revoke 3f9a1c0b77de --hosts`,
		Args: oneNameOrToken, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			target, err := tokenadmin.FindTarget(c.Context(), e.client, strings.Join(args, " "))
			switch {
			case err != nil:
				return err
			case !slices.Contains([]string{"", "end", "keep"}, cfg.AutoscalingTokens):
				return exit.Usagef("--autoscaling-tokens: want end or keep")
			case hosts && target.Kind != tokenadmin.KindToken:
				return exit.Usagef("--hosts applies only to a token: omit it")
			case cfg.HandMade && target.Kind != tokenadmin.KindCertificate:
				return exit.Usagef("--hand-made applies only to a host: omit it")
			case target.Kind == tokenadmin.KindToken:
				return revokeToken(c.Context(), e, target.Name, hosts, cfg.Force)
			case target.Kind == tokenadmin.KindReader:
				return revokeReader(c.Context(), e, target.Name)
			}
			return revokeCertificate(c.Context(), e, target, cfg)
		},
	}, aRouter|aNode)
	c.Flags().BoolVar(&hosts, "hosts", false, "for a token: also revoke every host that has used it")
	c.Flags().StringVar(&cfg.AutoscalingTokens, "autoscaling-tokens", "", "for an operator: end or keep the tokens for short-lived hosts")
	c.Flags().BoolVar(&cfg.HandMade, "hand-made", false,
		"for a host that has joined: also permanently revoke the manually issued certificate that it had before")
	c.Flags().BoolVar(&cfg.Force, "force", false,
		"allow revoking a region's last gateway, the last router or global node, yourself, or an unknown process")
	return c
}

// oneNameOrToken accepts a pasted line with a token, because the error about its words would repeat the secret.
func oneNameOrToken(c *cobra.Command, args []string) error {
	if strings.Contains(strings.Join(args, " "), token.Prefix) {
		return nil
	}
	return cobra.ExactArgs(1)(c, args)
}

func revokeCertificate(ctx context.Context, e *env, target tokenadmin.Target, cfg tokenadmin.RevokeConfig) error {
	r, err := tokenadmin.Revoke(ctx, e.client, target.Name, cfg)
	if exit.Code(err) == exit.NotFound && len(target.Similar) > 0 {
		return fmt.Errorf("%w\nDid you mean %s?", err, strings.Join(target.Similar, " or "))
	} else if err != nil {
		return err
	}
	if name, ok := strings.CutPrefix(r.Name, "operator/"); ok {
		return traceOperator(ctx, e, r, name)
	}
	defer noteRemains(&e.printer, r)
	return e.print(r, e.line("%s", revokedLine(r)))
}

func revokedLine(r tokenadmin.Revoked) string {
	if r.Already {
		return r.Name + " was already revoked"
	}
	return r.Name + " is revoked"
}

func revokeReader(ctx context.Context, e *env, name string) error {
	if err := useraccess.Revoke(ctx, e.client, name); err != nil {
		return err
	}
	self, err := e.client.Operator()
	if err != nil {
		return err
	}
	id := identity.ID{Fleet: self.ID().Fleet, Role: identity.Client, Name: name + identity.ReaderSuffix}
	r := tokenadmin.Revoked{Name: "client/" + id.Name, Identity: id.String(), Known: true, Tokens: []string{}, Unaware: []string{}}
	e.note("if %s is also an operator, run: firebreak revoke operator/%[1]s", name)
	return e.print(r, e.line("the read-only access of %s is revoked", name))
}

// noteRemains says what is left to do after a revocation.
func noteRemains(p *printer, r tokenadmin.Revoked) {
	if r.HandMade {
		p.note("every manually issued certificate for %s is now rejected permanently", r.Identity)
	}
	if !r.Known {
		p.note("CHECK THE SPELLING: the fleet has no list of manually issued certificates, so it cannot verify this name")
	}
	if r.OnlySelf {
		p.note("only %s itself has stored the revocation of its certificate: run the command again when another global node answers", r.Name)
	}
	which := "the token that the host joined with"
	if strings.HasPrefix(r.Name, "operator/") {
		which = "a token that this operator created"
	}
	for _, id := range r.Tokens {
		p.note("%s is still valid; to revoke it: firebreak revoke %s", which, id)
	}
	if len(r.Unaware) > 0 {
		p.note("these processes may receive no revocations, and so still accept the certificate (see 'firebreak revoke --help'): %s",
			alarm.JoinNames(r.Unaware))
	}
	if strings.HasPrefix(r.Name, "global/") {
		p.note("the revoked node's host still has the fleet's issuing key, which signs certificates. If the host was stolen, or its disk is not erased, " +
			"replace the certificate authority: see 'firebreak authority --help'")
	}
	if id, _ := identity.Parse(r.Identity); r.Expected && id.Region != "" {
		p.note("its machines lose their traffic, and its rows stay; to remove the node and its rows: firebreak leave %s --allow-shrink", r.Name)
	} else if r.Expected {
		p.note("the fleet still expects the revoked process to run; to remove it: firebreak leave %s", r.Name)
	}
}

const revokeJSON = `
name, identity | the owner of the revoked certificate: its name with region or role, and the URI that identifies it in certificates
already | true if the certificate had been revoked before
hand_made | true if every manually issued certificate for this name is now rejected, permanently
known | false if the fleet has no record of NAME, so NAME may be misspelled
expected | true if the process is still in the roster, the list of processes that should run
active_tokens | ids of the tokens that the host joined with and could use to join again, or that the operator created and that stay valid
unaware | processes that may still accept the certificate: they did not join with a token, and do not report that they receive revocations. Go proxies never report that
only_itself | true if only the revoked global node has stored the revocation: repeat the command when another global node answers
`
