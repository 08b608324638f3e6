//go:build integration

package losses

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/lab/exectest"
	"github.com/firebreak-dev/firebreak/internal/lab/s3test"
	"github.com/firebreak-dev/firebreak/internal/ops/risk"
)

func TestEachRiskEndsWithItsRemedy(t *testing.T) {
	f := newOperator(t)
	bucket := s3test.Start(t)
	f.first = f.newHost("first")
	aged, err := identity.NewAuthority("acme", time.Now().AddDate(-9, -6, 0))
	f.check(err)
	f.check(aged.Save(f.first.path("authority")))
	f.first.init()
	f.first.rewrite("authority/ca-key.pem", `(?s)-----BEGIN CERTIFICATE.*`, "") // as release 0.4 wrote it
	node := f.addRegion("iad", 1)[0]
	edge := f.add("edge", "--role", "edge")
	all := f.awaitRisks(risk.AuthorityExpires, risk.KeyOnHost, risk.SingleGlobal, risk.SingleRouter, risk.LocalCheckpoints, risk.NoHome)
	t.Log(f.must("status", "--risks").Out)
	if out := f.must("status").Out; !regexp.MustCompile(`The CA expires on .*status --risks`).MatchString(out) {
		t.Errorf("status does not point to the risks:\n%s", out)
	}

	fill := strings.NewReplacer("scp ", "cp ", " DESTINATION", " saved", " OLD", " saved", " NEW", " next")
	for _, line := range slices.Concat(all[risk.KeyOnHost].Commands, all[risk.AuthorityExpires].Commands) {
		f.shell(fill.Replace(line))
	}
	second := f.newHost("second")
	for _, kind := range []risk.Kind{risk.SingleGlobal, risk.SingleRouter} {
		second.join(f.printed(f.shell(all[kind].Commands[0]), "join")...)
	}
	setting := regexp.MustCompile(`\w+ = ".*?"`).FindString
	node.rewrite("region.toml", `(?m)^dir *= .*checkpoints"`,
		strings.Replace(setting(all[risk.LocalCheckpoints].Remedy), "s3://BUCKET/iad", bucket.Address, 1))
	node.start("region")
	edge.rewrite("edge.toml", `\A`, strings.Replace(setting(all[risk.NoHome].Remedy), "REGION", "iad", 1)+"\n")
	edge.start("edge")
	f.awaitRisks()
}

// awaitRisks waits until status exits with 0, sees all but the copies of the CA's key, and lists exactly some risks.
func (f *fleet) awaitRisks(want ...risk.Kind) map[risk.Kind]risk.Risk {
	f.t.Helper()
	byKind := map[risk.Kind]risk.Risk{}
	poll.Until(f.t, fmt.Sprint("the risks are ", want), func() error {
		var got risk.Report
		f.check(json.Unmarshal([]byte(f.must("status", "--risks", "--json").Out), &got))
		if len(got.Unchecked) > 1 || !slices.EqualFunc(got.Risks, want, func(r risk.Risk, k risk.Kind) bool { return r.Kind == k }) {
			return fmt.Errorf("%+v", got)
		}
		for _, r := range got.Risks {
			byKind[r.Kind] = r
		}
		return nil
	})
	return byKind
}

// shell runs a line in the operator's shell until it succeeds, and returns its output.
func (f *fleet) shell(line string) (out string) {
	f.t.Helper()
	poll.Until(f.t, line, func() error {
		cmd := exec.Command("sh", "-c", `firebreak() { "$0" "$@"; }; `+line, f.program)
		cmd.Dir = f.dir
		cmd.Env = append(f.command().Env, "PATH="+os.Getenv("PATH"))
		r := exectest.Run(f.t, cmd)
		out = r.Out
		if r.Code != 0 {
			return fmt.Errorf("%v", r)
		}
		return nil
	})
	return out
}

// rewrite replaces a pattern in a file.
func (h *host) rewrite(name, pattern, with string) {
	text, err := os.ReadFile(h.path(name))
	h.f.check(err)
	h.f.check(os.WriteFile(h.path(name), regexp.MustCompile(pattern).ReplaceAllLiteral(text, []byte(with)), 0o600))
}
