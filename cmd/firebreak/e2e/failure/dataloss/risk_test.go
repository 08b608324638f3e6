//go:build integration

package dataloss

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/risk"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/s3test"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

func TestEachRiskEndsWithItsRemedy(t *testing.T) {
	f := newOperator(t)
	bucket := s3test.Start(t)
	f.first = f.newHost("first")
	aged, err := identity.NewAuthority("acme", time.Now().AddDate(-9, -6, 0))
	harness.Check(t, err)
	harness.Check(t, aged.Save(f.first.Path("authority")))
	f.first.Init(t)
	f.first.rewrite("authority/ca-key.pem", `(?s)-----BEGIN CERTIFICATE.*`, "") // a key file without the certificate
	node := f.addRegion("iad", 1)[0]
	edge := f.add("edge", "--role", "edge")
	all := f.awaitRisks(risk.AuthorityExpires, risk.KeyOnHost, risk.SingleOperator, risk.SingleGlobal, risk.SingleRouter, risk.LocalCheckpoints, risk.NoHome)
	t.Log(f.Operator.Observe(t, "", "status", "--risks"))
	if out := f.Operator.Observe(t, "", "status"); !regexp.MustCompile(`The CA expires on .*status --risks`).MatchString(out) {
		t.Errorf("status does not point to the risks:\n%s", out)
	}

	fill := strings.NewReplacer("scp ", "cp ", " DESTINATION", " saved", " OLD", " saved", " NEW", " next")
	for _, line := range slices.Concat(all[risk.KeyOnHost].Commands, all[risk.AuthorityExpires].Commands) {
		f.shell(fill.Replace(line))
	}
	f.addOperator(all[risk.SingleOperator].Commands, "next")
	second := f.newHost("second")
	for _, kind := range []risk.Kind{risk.SingleGlobal, risk.SingleRouter} {
		second.setUp(f.printed(f.shell(all[kind].Commands[0]), "join")...)
		f.Operator.Run(t, "join", "--dir", second.Dir) // as join says, to wait until the host is ready
	}
	setting := regexp.MustCompile(`\w+ = ".*?"`).FindString
	node.rewrite("region.toml", `(?m)^dir *= .*checkpoints"`,
		strings.Replace(setting(all[risk.LocalCheckpoints].Remedy), "s3://BUCKET/iad", bucket.Address, 1))
	node.Start(t, "region")
	create := regexp.MustCompile(`firebreak token create[^']*`).FindString(all[risk.NoHome].Remedy)
	edge.Stop("edge")
	edge.setUp(f.printed(f.shell(strings.Replace(create, "REGION", "iad", 1)), "join")...)
	f.awaitRisks()
}

// addOperator follows the remedy for a single operator, on a machine with contexts of its own.
func (f *fleet) addOperator(commands []string, authority string) {
	f.t.Helper()
	laptop := f.AddHost("laptop")
	laptop.Home = laptop.Dir
	run := func(h *harness.Host, line string) string {
		return strings.TrimSpace(h.Run(f.t, strings.Fields(line)[1:]...).Out)
	}
	request := run(laptop, strings.Replace(commands[0], "NAME", "alice", 1))
	run(laptop, run(f.Operator, strings.NewReplacer(" REQUEST", " "+request, " CA", " "+authority).Replace(commands[1])))
	laptop.Observe(f.t, "Risks: ", strings.Fields(commands[2])[1:]...)
}

// awaitRisks waits until status exits with 0, sees all but the copies of the CA's key, and lists exactly some risks.
func (f *fleet) awaitRisks(want ...risk.Kind) map[risk.Kind]risk.Risk {
	f.t.Helper()
	byKind := map[risk.Kind]risk.Risk{}
	harness.AwaitCommands(f.t, fmt.Sprint("the risks are ", want), func() error {
		var got risk.Report
		r := f.Operator.Try(f.t, "status", "--risks", "--json")
		if r.Code != 0 {
			return errors.New(r.String())
		}
		harness.Check(f.t, json.Unmarshal([]byte(r.Out), &got))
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

// shell runs a line in the operator's shell, and returns its output. The line must succeed.
func (f *fleet) shell(line string) string {
	f.t.Helper()
	r := exectest.Run(f.t, f.Operator.Exec("sh", "-c", `firebreak() { "$0" "$@"; }; `+line, f.Program))
	if r.Code != 0 {
		f.t.Fatalf("%s: %v", line, r)
	}
	return r.Out
}
