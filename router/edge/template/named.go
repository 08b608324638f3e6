package template

import (
	"errors"
	"strings"

	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

// ErrAllApps is the error of $.RefuseAllApps.
var ErrAllApps = errors.New(`with "*", this template would make every app public: name the public apps in the key 'apps' or with --apps`)

// RefuseAllApps fails if the function apps would return apps that nobody has named. The shipped examples
// begin with it, because they serve each of those apps to anyone. It prints nothing.
func (r root) RefuseAllApps() (string, error) {
	if r.pass.inputs.cfg.Apps.All() {
		return "", ErrAllApps
	}
	return "", nil
}

// RefusesAllApps reports whether a template calls $.RefuseAllApps. It is false for one that cannot be read.
func RefusesAllApps(from string) bool {
	text, _ := proxyconfig.ReadTemplate(from)
	return strings.Contains(text, proxyconfig.AllAppsGuard)
}
