package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/ops/access/tokenadmin"
)

func revokeCommand(e *env) *cobra.Command {
	var cfg tokenadmin.RevokeConfig
	c := e.withTargetFlags(&cobra.Command{
		Use: "revoke NAME", Short: "Revoke a certificate, so that the fleet rejects it",
		Long: `Revoke a certificate. Within seconds, every process that can reach a global node
closes its connections to the certificate's owner. These processes reject the
certificate from then on, even after they restart. A process with a manually
issued certificate needs release 0.5 for that, as do its global nodes, and may
take five minutes to notice the fleet's first issuing key. A Go proxy also needs
catalog.Config.Cert instead of Config.TLS. Commands, psql and Prometheus do not
check revocations.

The revocations and tokens that a revoked operator has made stay valid.

NAME is the name of a host that has joined. If several hosts have that name,
write REGION/NAME, global/NAME, router/NAME or edge/NAME; if a region is named
like a role, write region/REGION/NAME. The host can join again with a token, so
also revoke its token if that is still active. Its machines stay listed until
you run 'firebreak leave NAME' or replace the host.

For a manually issued certificate, give the region or role too: operator/NAME,
client/NAME (such as Prometheus), or a form above. The revocation is permanent:
every certificate that is ever issued manually for that name is rejected.

Exits with 1 if --force is needed, with 2 if NAME is ambiguous, and with 3 if
NAME is unknown.`,
		Annotations: jsonhelp.Section(revokeJSON),
		Example: `  firebreak revoke iad/iad-3
  firebreak revoke operator/alice`,
		Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			r, err := tokenadmin.Revoke(c.Context(), e.client, args[0], cfg)
			if err != nil {
				return err
			}
			state := "is revoked"
			if r.Already {
				state = "was already revoked"
			}
			defer noteRemains(&e.printer, r)
			return e.print(r, e.line("%s %s", r.Name, state))
		},
	}, aRouter|aNode)
	c.Flags().BoolVar(&cfg.HandMade, "hand-made", false,
		"for a host that has joined: also permanently revoke the manually issued certificate that it had before")
	c.Flags().BoolVar(&cfg.Force, "force", false,
		"allow revoking a region's last gateway, the last router or global node, yourself, or an unknown process")
	return c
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
		p.note("%s is still valid; to revoke it: firebreak token revoke %s", which, id)
	}
	if len(r.Unaware) > 0 {
		p.note("these processes may receive no revocations, and so still accept the certificate (see 'firebreak revoke --help'): %s",
			alarm.JoinNames(r.Unaware))
	}
	if strings.HasPrefix(r.Name, "global/") {
		p.note("the revoked node's host still has the fleet's issuing key, which signs certificates. If the host was stolen, or its disk is not erased, " +
			"replace the certificate authority: see 'firebreak authority --help'")
	}
	if r.Expected {
		p.note("the fleet still expects the revoked process to run; to remove it: firebreak leave %s", r.Name)
	}
}

const revokeJSON = `
name, identity | the owner of the revoked certificate: its name with region or role, and the URI that identifies it in certificates
already | true if the certificate had been revoked before
hand_made | true if every manually issued certificate for this name is now rejected, permanently
known | false if the fleet has no record of NAME, so NAME may be misspelled
expected | true if the process is still in the roster, the list of processes that should run
active_tokens | ids of the tokens that the host joined with and could use to join again, or that the operator created
unaware | processes that may still accept the certificate: they did not join with a token, and do not report that they receive revocations. Go proxies never report that
only_itself | true if only the revoked global node has stored the revocation: repeat the command when another global node answers
`
