package devcmd

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

func TestUpgradeNamesEveryBadFlagBeforeItStartsAnything(t *testing.T) {
	for args, wants := range map[string][]string{
		"": {"--from is required"},
		"--from /no/such --to /nor/this --workers 1 -o xml --pause -1s": {"--from", "/no/such", "--to", "/nor/this", "--workers 1", "--output", "--pause"},
		"--from " + os.Args[0] + " --requests off":                      {"needs traffic"},
	} {
		cmd := upgradeCommand("test")
		cmd.SetArgs(append([]string{}, strings.Fields(args)...))
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		err := cmd.ExecuteContext(t.Context())
		if exit.Code(err) != exit.Usage {
			t.Fatalf("%s: %v", args, err)
		}
		for _, want := range wants {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%s: the error lacks %q: %v", args, want, err)
			}
		}
	}
}
