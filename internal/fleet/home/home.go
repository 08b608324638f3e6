// Package home checks the settings that tie a proxy to a region: its home, its failover list and its
// locality. Package endpoint has the rule that these settings feed.
package home

import (
	"errors"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Remedy says how an edge gets a home.
const Remedy = "Run 'firebreak token create --role edge --region REGION', join with that token on the edge's host, and restart the edge. " +
	`With a hand-made certificate, add home = "REGION" at the top of edge.toml instead (in Go: catalog.Config.Home)`

// Check returns an error if home is neither empty nor a valid region name.
func Check(home string) error {
	if home == "" {
		return nil
	}
	return fleet.Region(home).Check()
}

// CheckFailover returns the first mistake in the failover list of a proxy. A nil list is always valid.
func CheckFailover(home string, failover []string) error {
	if failover != nil && home == "" {
		return errors.New("applies only to a proxy that has a home: set its home region too")
	}
	for i, region := range failover {
		if err := fleet.Region(region).Check(); err != nil {
			return err
		}
		if region == home {
			return fmt.Errorf("region %q is the home, which always comes first: list only other regions", region)
		}
		if slices.Contains(failover[:i], region) {
			return fmt.Errorf("region %q is listed twice", region)
		}
	}
	return nil
}
