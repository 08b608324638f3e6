package endpoint

import (
	"slices"
	"strings"
)

// SplitTag splits APP+TAG. The tag of APP is empty. APP+ is returned as it is, and is no valid app:
// a tag that is empty by mistake must not select all machines.
//
// No app has a + in its name. Unlike @, it is valid in the authority that a gRPC client makes of
// its target.
func SplitTag(name string) (app, tag string) {
	if app, tag, _ = strings.Cut(name, "+"); tag == "" {
		return name, ""
	}
	return app, tag
}

// HasTag reports whether a machine has a tag. Letter case does not matter, as in DNS.
func HasTag(e *Endpoint, tag string) bool {
	return slices.ContainsFunc(e.Tags, func(own string) bool { return strings.EqualFold(own, tag) })
}

// Tagged returns the selector for only the machines with a tag, or for all if the tag is empty.
func (s Selector) Tagged(tag string) Selector {
	s.Tag = tag
	return s
}
