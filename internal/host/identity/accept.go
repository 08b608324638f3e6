package identity

import (
	"fmt"
	"slices"
	"strings"
)

// SameCluster accepts the members of one cluster: nodes and gateways for
// "region/<r>", global nodes for "global".
func SameCluster(fleet, cluster string) func(ID) error {
	return func(id ID) error {
		if id.Fleet != fleet {
			return fmt.Errorf("the certificate is for fleet %q, want %q", id.Fleet, fleet)
		}
		switch got := id.Cluster(); got {
		case cluster:
			return nil
		case "":
			return fmt.Errorf("the certificate has role %v, which cannot join a cluster", id.Role)
		default:
			return fmt.Errorf("the certificate is for cluster %q, want %q", got, cluster)
		}
	}
}

// Named accepts an identity if it has the given name and accept accepts it.
func Named(name string, accept func(ID) error) func(ID) error {
	return func(id ID) error {
		if id.Name != name {
			return fmt.Errorf("the certificate is for name %q, want %q", id.Name, name)
		}
		return accept(id)
	}
}

// HasRole accepts the given roles of a fleet, in any region and with any name.
func HasRole(fleet string, roles ...Role) func(ID) error {
	return func(id ID) error {
		if id.Fleet != fleet {
			return fmt.Errorf("the certificate is for fleet %q, want %q", id.Fleet, fleet)
		}
		if !slices.Contains(roles, id.Role) {
			words := make([]string, len(roles))
			for i, r := range roles {
				words[i] = r.String()
			}
			return fmt.Errorf("the certificate has role %v, want %s", id.Role, strings.Join(words, " or "))
		}
		return nil
	}
}

// InRegion accepts the given roles (Node or Gateway) of one region.
func InRegion(fleet, region string, roles ...Role) func(ID) error {
	accept := HasRole(fleet, roles...)
	return func(id ID) error {
		if err := accept(id); err != nil {
			return err
		}
		if id.Region != region {
			return fmt.Errorf("the certificate is for region %q, want %q", id.Region, region)
		}
		return nil
	}
}
