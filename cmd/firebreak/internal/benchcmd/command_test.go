package benchcmd_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/benchcmd"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// runs runs the command again if this machine was too busy to begin every operation in
// time.
func runs(t *testing.T, args []string) (out, errs string, err error) {
	t.Helper()
	for range 5 {
		c := benchcmd.Command()
		var o, e bytes.Buffer
		c.SetOut(&o)
		c.SetErr(&e)
		c.SilenceErrors, c.SilenceUsage = true, true
		c.SetArgs(args)
		err = c.ExecuteContext(t.Context())
		out, errs = o.String(), e.String()
		if err == nil || !strings.Contains(err.Error(), "did not start in time") || strings.Contains(err.Error(), ", 0 did not start") {
			break
		}
	}
	return out, errs, err
}

func TestBadFlagsAreRefusedBeforeAnybodyIsCalled(t *testing.T) {
	t.Setenv("FIREBREAK_DEV", t.TempDir()) // no dev fleet of the machine's
	for want, args := range map[string][]string{
		"--rate 0":          {"publish", "--rate", "0"},
		"--duration":        {"publish", "--duration", "0s"},
		"--workers 0":       {"publish", "--workers", "0"},
		"--output":          {"publish", "-o", "yaml"},
		"No App":            {"publish", "--app", "No App"},
		"no router to call": {"query"},
	} {
		if _, _, err := runs(t, args); exit.Code(err) != exit.Usage || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v", args, err)
		}
	}
}
