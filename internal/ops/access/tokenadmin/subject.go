package tokenadmin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
)

// subject is the identity that an operator has named, with all that the fleet knows of it.
type subject struct {
	identity.ID
	path     string   // as the operator can type it
	members  []Member // with that identity
	handMade bool     // it has a certificate that the issuer did not make, or may not know
	listed   bool     // the issuer or the roster knows it
	keyLost  bool     // it has joined and is silent, and rebuilt global nodes do not know its host key
	process  statussurvey.Entry
	roster   []statussurvey.Entry // of the whole fleet; empty if nobody has told it
}

// rosterWithin limits the wait for the roster. A revocation is urgent, and works without it.
const rosterWithin = 5 * time.Second

// findSubject returns what a name means. With unlisted, a name with a region or role may also be one
// that nobody knows. Callers such as operators always may, because nobody lists them.
func findSubject(ctx context.Context, c *client.Client, text string, unlisted bool) (subject, error) {
	all, err := findSubjects(ctx, c, []string{text}, unlisted)
	if err != nil {
		return subject{}, err
	}
	return all[0], nil
}

// findSubjects is findSubject for several names. It returns each subject once, and they share one roster.
func findSubjects(ctx context.Context, c *client.Client, texts []string, unlisted bool) (all []subject, _ error) {
	operator, err := c.Operator()
	if err != nil {
		return nil, err
	}
	var roster []statussurvey.Entry
	for i, text := range texts {
		p, err := parsePattern(operator.ID().Fleet, text)
		if err != nil {
			return nil, err
		}
		members, err := MembersNamed(ctx, c, p.name)
		if err != nil {
			return nil, err
		}
		if i == 0 {
			roster, _ = statussurvey.Roster(ctx, c.WithTimeout(min(c.Timeout(), rosterWithin)))
		}
		s, err := p.resolve(members, roster, unlisted)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(all, func(other subject) bool { return other.ID == s.ID }) {
			all = append(all, s)
		}
	}
	return all, nil
}

// resolve returns the one identity that the pattern means. A certificate that was made by hand is
// revoked for good, so a bare name never means one.
func (p pattern) resolve(members []Member, roster []statussurvey.Entry, unlisted bool) (subject, error) {
	var known []identity.ID
	for _, m := range members {
		known = append(known, m.ID)
	}
	hasMember := len(known) > 0
	for _, e := range roster {
		known = append(known, e.ID)
	}
	id, listed, err := p.choose(known)
	switch bare := len(p.ids) == 0; {
	case err != nil:
		return subject{}, err
	case bare && listed && !hasMember:
		return subject{}, notFound("no host has joined as %s. If you mean the process of that name, write %s", p.name,
			statussurvey.Path(id))
	case bare && !listed:
		return subject{}, notFound("no host has joined as %s: 'firebreak status' lists the processes. "+
			"For a manually issued certificate, write operator/%[1]s, client/%[1]s or REGION/%[1]s", p.name)
	case !listed && !unlisted && !p.isCaller():
		return subject{}, p.unknown(known)
	case !listed:
		id = p.ids[0]
	}
	s := subject{ID: id, path: callerPath(id), listed: listed, roster: roster}
	s.members = slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return m.ID != id })
	joined := slices.ContainsFunc(s.members, Member.HasJoined)
	if i := slices.IndexFunc(roster, func(e statussurvey.Entry) bool { return e.ID == id }); i >= 0 {
		s.process = roster[i]
	}
	if joined || s.process.ID == id {
		s.path = statussurvey.Path(id)
	}
	if len(s.members) == 0 && s.process.Joined {
		if !s.process.Answers {
			s.keyLost = true
			return s, nil
		}
		return subject{}, notFound("%s has joined the fleet, but this global node does not list it yet: try again", s.path)
	}
	s.handMade = !joined || id.IsReader() || len(p.ids) > 0 && s.process.Answers && !s.process.Joined
	return s, nil
}

// unknown returns the error for a full name that is not known. It offers a permanent revocation only
// if the name is no likely slip.
func (p pattern) unknown(known []identity.ID) error {
	if others := pathsOfName(p.name, known); others != "" {
		return notFound("%s is not known in the fleet: did you mean %s?", p.typed, others)
	}
	if slices.ContainsFunc(known, func(id identity.ID) bool { return p.typed == "region/"+id.Region }) {
		return notFound("%s is a region, which has no certificate: revoke each of its hosts, which 'firebreak status -v' lists", p.name)
	}
	return notFound("%s is not known in the fleet: 'firebreak status' lists the processes. "+
		"If the spelling is right, 'firebreak revoke %[1]s --force' permanently revokes all manually issued certificates of that name", p.typed)
}

// pathsOfName lists the full names of the identities with a name; empty if there is none.
func pathsOfName(name string, ids []identity.ID) string {
	var paths []string
	for _, id := range ids {
		if id.Name == name {
			paths = append(paths, statussurvey.Path(id))
		}
	}
	slices.Sort(paths)
	return strings.Join(slices.Compact(paths), " or ")
}

// keyLostText says why a subject with keyLost cannot be revoked.
const keyLostText = "the certificate of %s cannot be revoked, because this global node has no record of its host. " +
	"If the host was stolen, replace the certificate authority: see 'firebreak authority --help'"

func notFound(format string, args ...any) error {
	return exit.With(exit.NotFound, fmt.Errorf(format, args...))
}

// holders returns the holders of the subject's certificates that are not revoked yet.
func (s subject) holders() []identity.Holder {
	holders := unrevoked(s.members)
	if s.handMade && !slices.ContainsFunc(s.members, func(m Member) bool { return !m.HasJoined() }) {
		holders = append(holders, identity.NewHolder(s.ID, ""))
	}
	return holders
}

// peers returns the other processes of the subject's region or role, those that answer first.
func (s subject) peers(role string) []client.Endpoint {
	return append(s.runningPeers(role), s.peersThat(role, func(e statussurvey.Entry) bool { return !e.Answers })...)
}

// runningPeers returns the peers that answer. Ready ones come first, because a new node may not know the subject.
func (s subject) runningPeers(role string) []client.Endpoint {
	return append(s.peersThat(role, func(e statussurvey.Entry) bool { return e.Answers && e.Ready }),
		s.peersThat(role, func(e statussurvey.Entry) bool { return e.Answers && !e.Ready })...)
}

func (s subject) peersThat(role string, match func(statussurvey.Entry) bool) (all []client.Endpoint) {
	for _, e := range s.roster {
		if e.ID.Role == s.Role && e.ID.Region == s.Region && e.ID != s.ID && !e.Revoked && e.Address != "" && match(e) {
			all = append(all, client.Endpoint{Role: role, Region: e.ID.Region, Name: e.ID.Name, Address: e.Address})
		}
	}
	return all
}
