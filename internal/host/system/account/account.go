// Package account looks up users and groups as the system's own tools do. A static program cannot
// load the modules for LDAP, SSSD or systemd's dynamic users, so this package runs getent. If that
// gives no answer, as in an empty container, it reads /etc/passwd and /etc/group.
//
// getent comes first because it follows the order in nsswitch.conf, and because package os/user
// makes up an account from $USER and $HOME if the files lack the caller's. Each lookup starts a
// process, so look up an account only when you need it.
package account

import (
	"context"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"strings"
	"time"
)

// timeout limits the wait for a directory server.
const timeout = 10 * time.Second

// Current returns the user who runs this process.
func Current() (*user.User, error) { return ByID(os.Getuid()) }

// ByName returns the user with a name.
func ByName(name string) (*user.User, error) {
	if u := parseUser(getent("passwd", name)); u != nil {
		return u, nil
	}
	return user.Lookup(name)
}

// ByID returns the user with an id.
func ByID(uid int) (*user.User, error) {
	id := strconv.Itoa(uid)
	if u := parseUser(getent("passwd", id)); u != nil {
		return u, nil
	}
	return user.LookupId(id)
}

// GroupByID returns the group with an id.
func GroupByID(gid int) (*user.Group, error) {
	id := strconv.Itoa(gid)
	if f := strings.Split(getent("group", id), ":"); len(f) >= 3 && f[0] != "" && f[2] == id {
		return &user.Group{Name: f[0], Gid: id}, nil
	}
	return user.LookupGroupId(id)
}

// getent returns the line of a database that has a key, or "" if it finds none.
func getent(database, key string) string {
	if strings.HasPrefix(key, "-") { // musl's getent does not know "--"
		return ""
	}
	program, err := exec.LookPath("getent")
	if err != nil {
		program = "/usr/bin/getent" // a boot script may have no $PATH
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, database, key)
	cmd.WaitDelay = timeout
	out, err := cmd.Output()
	if err != nil {
		return ""
	}
	line, _, _ := strings.Cut(string(out), "\n")
	return line
}

// parseUser parses a line in the format of passwd(5). It returns nil for any other line.
func parseUser(line string) *user.User {
	f := strings.Split(line, ":")
	if len(f) != 7 || f[0] == "" || !isID(f[2]) || !isID(f[3]) {
		return nil
	}
	return &user.User{Username: f[0], Uid: f[2], Gid: f[3], HomeDir: f[5]}
}

func isID(s string) bool {
	_, err := strconv.ParseUint(s, 10, 32)
	return err == nil
}
