package configcheck

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/router/edge/template"
)

// Templates returns the templates of an edge's configuration. It reads no file.
func Templates(f *config.Edge) (specs []template.Spec, err error) {
	for _, t := range f.Templates {
		timeout, _ := t.ParseTimeout() // config.Parse has checked both
		interval, _ := t.ParseMinInterval()
		specs = append(specs, template.Spec{
			From: t.From, To: t.To, Check: t.Check, Reload: t.Reload, Timeout: timeout, MinInterval: interval,
		})
	}
	return specs, template.Config{Templates: specs}.Validate()
}

// checkTemplates parses the templates of an edge. On another host than the edge's, a missing one is a note.
func checkTemplates(f *config.Edge) (notes []string, err error) {
	specs, err := Templates(f)
	errs := []error{err}
	for _, t := range specs {
		if _, err := os.Stat(filepath.Dir(t.To)); err != nil {
			notes = append(notes, "the directory of "+t.To+" is not on this host")
		}
		needs, err := template.Inspect(t.From)
		notes = append(notes, needs.Warnings...)
		switch {
		case errors.Is(err, fs.ErrNotExist) && isOwnHost(f):
			errs = append(errs, fmt.Errorf("template %s is missing, so %s would get no more changes: restore it, or correct 'from'", t.From, t.To))
		case errors.Is(err, fs.ErrNotExist):
			notes = append(notes, "template "+t.From+" is not on this host")
		case err != nil:
			errs = append(errs, err)
		case needs.Apps && len(f.Apps) == 0:
			errs = append(errs,
				fmt.Errorf(`%s calls the function 'apps', but the configuration key 'apps' is empty: name the apps, as in apps = ["web"]`, t.From))
		case slices.Contains(f.Apps, fleet.AllApps) && template.RefusesAllApps(t.From):
			errs = append(errs, fmt.Errorf("%s: %w", t.From, template.ErrAllApps))
		case needs.DNS && f.DNS.Listen == "":
			errs = append(errs, fmt.Errorf(`%s has Caddy find machines by DNS: set dns.listen = "127.0.0.1:7753"`, t.From))
		case needs.Node && f.Socket == "":
			errs = append(errs, fmt.Errorf(
				"%s calls the function 'sql', but the configuration key 'socket' is empty: set it to the socket of this host's region node", t.From))
		}
	}
	return notes, errors.Join(errs...)
}
