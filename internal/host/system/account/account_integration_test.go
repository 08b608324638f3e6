//go:build integration

package account

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

func TestTheSystemsGetentAnswersWithoutAPath(t *testing.T) {
	need.Program(t, "/usr/bin/getent")
	t.Setenv("PATH", "")
	if u := parseUser(getent("passwd", "0")); u == nil || u.Username != "root" {
		t.Errorf("user 0 is %v", u)
	}
}
