package compose

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
)

// resource is a network or a volume, as inspect describes it.
type resource struct {
	Name   string
	Labels map[string]string
}

// CheckResources returns an error if Compose would change a network or a volume of these services. It would
// then stop their containers, offer to delete data, or put new containers where they cannot reach the others.
func (p *Project) CheckResources(ctx context.Context, services []Service, existing map[string]Containers) error {
	networks, err := inspect[resource](ctx, p, "network")
	if err != nil {
		return err
	}
	volumes, err := inspect[resource](ctx, p, "volume", "--filter", "label="+projectLabel+"="+p.Name)
	if err != nil {
		return err
	}
	changed := func(kind, key string) error {
		return fmt.Errorf("the %s %s has changed: undo that, or apply it with 'docker compose up -d', which interrupts the service", kind, key)
	}
	for _, s := range services {
		running, _ := existing[s.Name].Running()
		for key := range s.Networks {
			want := definitionOf(p.Networks[key])
			i := slices.IndexFunc(networks, func(n resource) bool { return n.Name == want.Name })
			switch {
			case want.External:
				if _, err := p.read(ctx, "network", "inspect", want.Name); err != nil {
					return fmt.Errorf("%w: create the external network", err)
				}
			case i < 0 && len(running) > 0, i >= 0 && networks[i].differs(p.Networks[key]):
				return changed("network", key)
			}
		}
		for _, use := range s.Volumes {
			if use.Type != "volume" || use.Source == "" {
				continue
			}
			want := definitionOf(p.Volumes[use.Source])
			i := slices.IndexFunc(volumes, func(v resource) bool { return v.Name == want.Name })
			switch {
			case want.External:
				if _, err := p.read(ctx, "volume", "inspect", want.Name); err != nil {
					return fmt.Errorf("%w: create the external volume", err)
				}
			case i >= 0 && volumes[i].differs(p.Volumes[use.Source]) && volumes[i].differs(want.withDriver(p.Volumes[use.Source])):
				return changed("volume", use.Source)
			}
		}
	}
	return nil
}

// definition is a part of a network or a volume in the project.
type definition struct {
	Name     string
	External bool
}

func definitionOf(raw json.RawMessage) (d definition) {
	_ = json.Unmarshal(raw, &d) // no resource has the empty name
	return d
}

// withDriver returns a volume's definition with the default driver, which Compose adds before it hashes.
func (d definition) withDriver(raw json.RawMessage) json.RawMessage {
	name := fmt.Appendf(nil, "%q", d.Name)
	return bytes.Replace(raw, name, fmt.Appendf(nil, `%s,"driver":"local"`, name), 1)
}

// differs reports whether the resource was created from another definition. Compose's hash is that of the
// definition's compact JSON. Like Compose, it accepts a resource without a hash.
func (r resource) differs(raw json.RawMessage) bool {
	compact, _ := json.Marshal(raw) // it was decoded before
	hash := r.Labels[hashLabel]
	return hash != "" && hash != fmt.Sprintf("%x", sha256.Sum256(compact))
}
