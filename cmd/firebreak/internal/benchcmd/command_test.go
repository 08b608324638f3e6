package benchcmd_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/benchcmd"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// runs runs the command once.
func runs(t *testing.T, args []string) (out, errs string, err error) {
	t.Helper()
	c := benchcmd.Command()
	var o, e bytes.Buffer
	c.SetOut(&o)
	c.SetErr(&e)
	c.SilenceErrors = true
	c.SilenceUsage = true
	c.SetArgs(args)
	err = c.ExecuteContext(t.Context())
	return o.String(), e.String(), err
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
