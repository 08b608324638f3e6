package config

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
)

// InferRole returns the role of a configuration file. A file named ROLE.toml has that role, as in
// the package's units. Any other has the role that knows most of its keys; among equals, the only
// one for which the file is valid. It returns an error if that leaves several roles.
//
// A region node runs on a worker, so its file may be named worker.toml. That name decides only if
// no role knows more of the keys.
func InferRole(file string, data []byte) (Role, error) {
	name := strings.TrimSuffix(filepath.Base(file), ".toml")
	if role, err := ParseRole(name); err == nil {
		return role, nil
	}
	roles := bestFitting(file, data)
	if Role(name) == RoleWorker && slices.Contains(roles, RoleWorker) {
		return RoleWorker, nil
	}
	if len(roles) == 1 {
		return roles[0], nil
	}
	valid := slices.DeleteFunc(slices.Clone(roles), func(role Role) bool {
		_, err := Parse(role, file, data)
		return err != nil
	})
	if len(valid) == 1 {
		return valid[0], nil
	}
	for _, role := range roles {
		problems, _ := errors.AsType[configfile.Problems](configfile.Decode(file, data, defaults(role)))
		if problems.Stopped() {
			return "", problems // the keys below the mistake are not known
		}
	}
	names := make([]string, len(roles))
	for i, role := range roles {
		names[i] = string(role)
	}
	return "", fmt.Errorf("the configuration keys in %s match several roles (%s): give --role", file, strings.Join(names, ", "))
}

// bestFitting returns the roles for which data has the fewest unknown or unreadable keys.
func bestFitting(file string, data []byte) (best []Role) {
	fewest := 0
	for _, role := range AllRoles() {
		problems, _ := errors.AsType[configfile.Problems](configfile.Decode(file, data, defaults(role)))
		if best == nil || len(problems) < fewest {
			best, fewest = nil, len(problems)
		}
		if len(problems) == fewest {
			best = append(best, role)
		}
	}
	return best
}
