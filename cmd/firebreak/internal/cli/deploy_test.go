package cli_test

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestDeployAnswersInJSONAfterAFailureToo(t *testing.T) {
	t.Setenv("FIREBREAK_SOCKET", filepath.Join(t.TempDir(), "none.sock"))
	o := run(t, "", words("deploy web --json --timeout 5 --pause 2s --drain-timeout 0")...)
	if o.code == 0 || !strings.Contains(o.out, `"changed":[]`) || !strings.Contains(o.err, "Run this on a worker") {
		t.Error(o)
	}
	for _, flag := range []string{"--timeout=0", "--pause=-1", "--drain-timeout=soon"} {
		if o := run(t, "", "deploy", flag); o.code != 2 {
			t.Errorf("%s: %v", flag, o)
		}
	}
}
