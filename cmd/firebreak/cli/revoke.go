package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/internal/ops/admission"
)

func revokeCommand(e *env) *cobra.Command {
	var cfg admission.RevokeConfig
	c := e.withTargetFlags(&cobra.Command{
		Use: "revoke NAME", Short: "Make the fleet refuse a certificate",
		Long: `Make the fleet refuse a certificate. Within seconds, every process that has joined and
hears a global node closes its connections to it, and remembers that over a restart.

NAME is the name of a host that has joined. If several have it, write REGION/NAME,
global/NAME, router/NAME or edge/NAME; for a region that is called like a role,
region/REGION/NAME. The host can join again with a token.

A certificate that was made by hand needs that long form, or operator/NAME, or
client/NAME for a caller such as Prometheus. It is revoked by its name, for good:
every certificate that is ever made by hand for that name is refused.

Exit code 1: --force is needed. 2: NAME has several meanings. 3: it is unknown.`,
		Example: `  firebreak revoke iad/iad-3
  firebreak revoke operator/alice`,
		Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			r, err := admission.Revoke(c.Context(), e.client, args[0], cfg)
			if err != nil {
				return err
			}
			state := "is revoked"
			if r.Already {
				state = "was revoked already"
			}
			defer noteRemains(&e.printer, r)
			return e.print(r, e.line("%s %s", r.Name, state))
		},
	}, aRouter|aNode)
	c.Flags().BoolVar(&cfg.HandMade, "hand-made", false,
		"for a host that has joined: also revoke the certificate that it had before, for good")
	c.Flags().BoolVar(&cfg.Force, "force", false,
		"also revoke the last gateway of a region, the last router or global node, yourself, or a process that nobody knows")
	return c
}

// noteRemains says what is left to do after a revocation.
func noteRemains(p *printer, r admission.Revoked) {
	if r.HandMade {
		p.note("every certificate that is made by hand for %s is refused, for good", r.Identity)
	}
	if !r.Known {
		p.note("CHECK THE SPELLING: the fleet has no list of certificates that were made by hand, so it accepts any name")
	}
	if r.OnlySelf {
		p.note("only %s itself has stored this: run the command again when another global node answers", r.Name)
	}
	for _, id := range r.Tokens {
		p.note("the token that it joined with still admits hosts; to end that: firebreak token revoke %s", id)
	}
	if len(r.Unaware) > 0 {
		p.note("these processes have hand-made certificates, so they get no revocations and still accept it: %s",
			trouble.JoinNames(r.Unaware))
	}
	if strings.HasPrefix(r.Name, "global/") {
		p.note("its host still has the fleet's issuing key. If the host was stolen, or its disk is not erased, " +
			"replace the authority: see 'firebreak authority --help'")
	}
	if r.Expected {
		p.note("the fleet still expects it; to take it out: firebreak leave %s", r.Name)
	}
}
