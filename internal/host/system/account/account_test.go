package account

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"testing"
)

// fakeGetent replaces getent by a shell script.
func fakeGetent(t *testing.T, script string) {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "getent"), []byte("#!/bin/sh\n"+script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
}

func TestAccountsOfADirectoryAreFound(t *testing.T) {
	fakeGetent(t, fmt.Sprintf(`case "$*" in
		"passwd ann@corp" | "passwd 1500000001") echo 'ann@corp:*:1500000001:70002:Ann,,:/home/ann:/bin/sh' ;;
		"passwd %d") echo "me:*:$2:1::/home/me:" ;;
		"group 70002") echo 'docker:*:70002:ann@corp,bob' ;;
		*) exit 2
	esac`, os.Getuid()))
	t.Setenv("USER", "another")
	want := user.User{Username: "ann@corp", Uid: "1500000001", Gid: "70002", HomeDir: "/home/ann"}
	if u, err := ByName("ann@corp"); err != nil || *u != want {
		t.Errorf("by name: %v, %v", u, err)
	}
	if u, err := ByID(1500000001); err != nil || *u != want {
		t.Errorf("by id: %v, %v", u, err)
	}
	if u, err := Current(); err != nil || u.Username != "me" || u.HomeDir != "/home/me" {
		t.Errorf("current: %v, %v", u, err)
	}
	if g, err := GroupByID(70002); err != nil || g.Name != "docker" {
		t.Errorf("group: %v, %v", g, err)
	}
	if u, err := ByName("no-such-user"); err == nil {
		t.Errorf("found %v", u)
	}
}

func TestLocalAccountsAreFoundIfGetentIsBroken(t *testing.T) {
	for _, script := range []string{"exit 127", "echo nonsense", "echo root:x:one:two:::"} {
		fakeGetent(t, script)
		if u, err := ByName("root"); err != nil || u.Uid != "0" {
			t.Errorf("%s: %v, %v", script, u, err)
		}
		if _, err := GroupByID(0); err != nil {
			t.Errorf("%s: %v", script, err)
		}
	}
}

// Callers convert the ids without a check, and would take anything else for root's.
func FuzzAUserHasNumericIDs(f *testing.F) {
	f.Add("ann:x:1:2::/home/ann:/bin/sh")
	f.Add("ann:x::-1:::")
	f.Fuzz(func(t *testing.T, line string) {
		u := parseUser(line)
		if u == nil {
			return
		}
		for _, id := range []string{u.Uid, u.Gid} {
			if n, err := strconv.Atoi(id); err != nil || n < 0 {
				t.Errorf("%q has the id %q", line, id)
			}
		}
	})
}
