// Package configcheck checks a configuration file as far as this host can: its text, the files that
// it names, the templates of an edge, and the service files of the worker daemon. It starts no role.
//
// The check is also the gate of an upgrade. It fails, and names the step to take, if this program would
// withdraw a machine, close a route or end a path when it restarts with these files. A change of a rule
// that can do so adds its case to checkSources or checkRestart. The check does not compare a file with
// what the running process has read, so it refuses no deliberate edit.
package configcheck

import (
	"context"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// File checks the file at path, and returns its role. If roleName is empty, File infers the role.
// The notes say what could not be checked, and what works but looks wrong.
func File(ctx context.Context, roleName, path string) (role config.Role, notes []string, err error) {
	role, f, err := load(roleName, path)
	if err != nil {
		return "", nil, err
	}
	if w, ok := f.(*config.Worker); ok {
		if notes, err = checkSources(ctx, w); err == nil {
			err = checkFirewall(ctx, w, path)
		}
		return role, notes, err
	}
	notes, err = config.CheckOnHost(f)
	if err != nil {
		return "", nil, fmt.Errorf("this file is well-formed, but %s would not start with it on this host:\n%w",
			WithArticle(role), err)
	}
	if edge, ok := f.(*config.Edge); ok {
		more, err := checkTemplates(edge)
		if err != nil {
			return "", nil, fmt.Errorf("this file is well-formed, but its templates would not work:\n%w", err)
		}
		notes = append(notes, more...)
		if more, err = checkRestart(ctx, edge); err != nil {
			return "", nil, fmt.Errorf("this file is well-formed, but do not restart the edge yet:\n%w", err)
		}
		notes = append(notes, more...)
	}
	return role, notes, nil
}

// load reads the file once, as it may be a pipe, and checks its text. If role is empty, it
// infers one.
func load(role, file string) (r config.Role, f config.File, err error) {
	if role != "" {
		if r, err = config.ParseAnyRole(role); err != nil {
			return "", nil, err
		}
	}
	data, err := configfile.ReadText(file)
	if err != nil {
		return "", nil, err
	}
	if role == "" {
		if r, err = config.InferRole(file, data); err != nil {
			return "", nil, err
		}
	}
	if f, err = config.Parse(r, file, data); err != nil {
		return "", nil, fmt.Errorf("this file is not a valid configuration for %s:\n%w", WithArticle(r), err)
	}
	return r, f, nil
}

// WithArticle returns the name of a role for a sentence: "a router", "an edge".
func WithArticle(r config.Role) string {
	switch r {
	case config.RoleEdge:
		return "an edge"
	case config.RoleWorker:
		return "the worker daemon"
	}
	return "a " + string(r)
}
