// Package manual tells users where the pages are that help texts, alarms and errors name.
package manual

import (
	"regexp"
	"slices"
)

// Location says where the directory docs is. Only packages install it, so there is a URL too.
const Location = `The manual (docs/) is in /usr/share/doc/firebreak/docs/, or at
https://github.com/firebreak-dev/firebreak/tree/main/docs`

var page = regexp.MustCompile(`(^|[\s(])docs/(guides|reference|runbooks)/`)

// IsNamedIn reports whether one of the texts names a page of the manual.
func IsNamedIn(texts ...string) bool { return slices.ContainsFunc(texts, page.MatchString) }
