package session

import (
	"context"
	"errors"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Usage lists the commands of `dev ctl`.
const Usage = fault.Usage + `
  migrate APP|MACHINE [--to R]  move machines to other workers while they serve
  lose-host R/N                 kill a host and start its machines elsewhere
  status                        print node, machine and request counts

R is a region and N is a node. TARGET is "region R", "globals", "routers", or a
list of nodes: "node R/N,global/N,router/N".`

// Commands lists the first words of the commands of `dev ctl`.
func Commands() []string { return append(fault.Kinds(), "lose-host", "migrate", "status") }

// CheckCommand reports what is wrong with the form of a command of `dev ctl`.
func CheckCommand(words []string) error {
	_, err := parseAction(words)
	return err
}

// obey carries out a command of `dev ctl`.
func (s *session) obey(ctx context.Context, words []string, say func(string)) error {
	do, err := parseAction(words)
	if err != nil {
		return err
	}
	return do(ctx, s, say)
}

// action carries out a command of `dev ctl`.
type action func(ctx context.Context, s *session, say func(string)) error

// parseAction reads a command. Whether its names exist is known only when it is carried out.
func parseAction(words []string) (action, error) {
	switch {
	case len(words) == 1 && words[0] == "status":
		return func(_ context.Context, s *session, say func(string)) error {
			for _, line := range s.picture().lines()[1:] { // without the gap above
				say(line)
			}
			return nil
		}, nil
	case len(words) == 2 && words[0] == "lose-host":
		return func(ctx context.Context, s *session, say func(string)) error {
			return s.loseHost(ctx, words[1], say)
		}, nil
	case len(words) > 0 && words[0] == "migrate":
		if len(words) == 1 || len(words) > 3 {
			return nil, errors.New("want an app or a machine: migrate web, or migrate dev-1-7 --to ams")
		}
		to := fleet.Region(strings.Join(words[2:], ""))
		return func(ctx context.Context, s *session, say func(string)) error {
			return s.migrate(ctx, words[1], to, say)
		}, nil
	}
	c, err := fault.Parse(words)
	return func(ctx context.Context, s *session, say func(string)) error { return s.injectAndCount(ctx, c, say) }, err
}
