package risk

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
)

// Authority describes the CA of the caller's certificate.
type Authority struct {
	Fleet   string
	Expires time.Time // zero for a short-lived CA, which a program rotates
	Caller  string    // path of the caller's certificate
	Key     string    // path of its key, if this is a global host that has it
	BareKey bool      // that file lacks the certificate
}

// Observe adds to a survey what this host knows about the CA, and who the operators are.
func Observe(ctx context.Context, c *client.Client, s statussurvey.Survey) Facts {
	f := Facts{Now: time.Now(), Processes: s.Processes, Partial: c.HasNode()}
	if caller, _ := c.Identity(); caller != nil && caller.Authority() != nil { // a socket needs no certificate
		f.Authority = authorityOf(caller)
	}
	if !f.Partial {
		f.Operators = askOperators(ctx, c, f)
	}
	return f
}

// authorityOf looks for the key where 'firebreak init' and the guides put it, beside the operator's directory.
func authorityOf(caller *identity.Source) *Authority {
	ca := caller.Authority()
	out := &Authority{Fleet: caller.ID().Fleet, Caller: caller.Files().Cert}
	if identity.IsLongLivedAuthority(ca) {
		out.Expires = ca.NotAfter
	}
	dir := filepath.Join(filepath.Dir(out.Caller), "..")
	if _, err := os.Stat(filepath.Join(dir, "global.toml")); err != nil {
		return out // a key on an operator's own machine is the saved copy
	}
	entries, _ := os.ReadDir(dir) // Assess reports a key that was not found as unchecked
	for _, entry := range entries {
		if !strings.HasPrefix(entry.Name(), "authority") {
			continue
		}
		key := filepath.Join(dir, entry.Name(), identity.AuthorityKey)
		if a, err := identity.LoadAuthority(key); err == nil && a.Certificate().Equal(ca) {
			out.Key = key
			out.BareKey = !a.IsCompleteIn(key)
		}
	}
	return out
}

func (r *Report) assessAuthority(f Facts) {
	a := f.Authority
	if a == nil {
		r.skip("the CA, because this command has no certificate: use a context, or --cert, --key and --ca")
		return
	}
	r.assessExpiry(f)
	if a.Key == "" {
		r.skip("whether the CA's key is saved, because copies cannot be seen: make sure that you have %s off the fleet's hosts", identity.AuthorityKey)
		return
	}
	key := fleet.ShellWord(a.Key)
	var commands []string
	if a.BareKey {
		commands = append(commands, "cat "+fleet.ShellWord(filepath.Join(filepath.Dir(a.Key), identity.AuthorityCert))+" >> "+key)
	}
	r.add(KeyOnHost, []string{"this host"}, "The CA's key is still here. Unless you have a copy, losing this host makes every host join again.",
		"Move the key to DESTINATION, a safe place off the fleet's hosts.", append(commands, "scp -p "+key+" DESTINATION && rm "+key)...)
}

func (r *Report) assessExpiry(f Facts) {
	a := f.Authority
	where := []string{"fleet " + a.Fleet}
	date := a.Expires.UTC().Format(time.DateOnly)
	cost := "The CA expires on " + date + ", and all processes then refuse each other."
	switch {
	case a.Expires.IsZero(), a.Expires.After(f.Now.AddDate(1, 0, 0)):
	case f.Now.After(a.Expires):
		r.add(AuthorityExpires, where, "The CA expired on "+date+".", "Follow "+identity.AuthorityRunbook+".")
	case usesTokens(f.Processes):
		r.add(AuthorityExpires, where, cost,
			"Replace it. OLD is its key file, and NEW a new directory. If you have used 'tls issue', follow docs/guides/replace-authority.md instead.",
			fleet.Command("tls", "init", "--fleet", a.Fleet, "--dir", "NEW"),
			fleet.Command("authority", "add", "NEW", "--dir", "OLD"),
			fleet.Command("authority", "use", "NEW"),
			fleet.Command("tls", "renew", a.Caller, "--dir", "NEW", "--ttl", "365d"),
			fleet.Command("authority", "remove", "OLD", "--dir", "NEW"))
	default:
		r.add(AuthorityExpires, where, cost, "Add a new CA to the CA file of every process, and then renew all certificates from it.")
	}
}
