package template

import (
	"cmp"
	"path/filepath"
	"slices"
)

// root is the value of $ in a template. Its methods help to define the upstreams that a user's own files name.
type root struct{ pass *pass }

// String keeps fmt from printing the fields.
func (root) String() string { return "<no value>" }

// IsListed reports whether the function apps returns an app.
func (r root) IsListed(app any) (bool, error) {
	apps, err := r.pass.appNames()
	_, listed := slices.BinarySearch(apps, Text(raw(app)))
	return listed, err
}

// MentionedApps returns the apps for which the user's own files need an upstream or backend app_NAME. Of the
// files of one proxy, only the first that asks gets them, because the proxy refuses a second definition.
func (r root) MentionedApps(patterns ...string) []Text {
	p := r.pass
	in := p.inputs
	p.seen.definesApps = cmp.Or(p.seen.definesApps, in.to)
	if in.to == Stdout || in.to != p.seen.definesApps {
		return nil
	}
	from, _ := filepath.Abs(p.template.Name()) // a user's copy of a template can name apps too
	patterns = append(patterns, from)
	apps := in.scanner.Apps(in.to, patterns)
	p.outdated = append(p.outdated, func() bool { return !slices.Equal(apps, in.scanner.Apps(in.to, patterns)) })
	return texts(apps)
}
