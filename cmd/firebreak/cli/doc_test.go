package cli

import (
	"cmp"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/corrosion"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/internal/host/devfile"
	"github.com/firebreak-dev/firebreak/internal/ops/admission"
	"github.com/firebreak-dev/firebreak/internal/ops/authority"
	"github.com/firebreak-dev/firebreak/internal/ops/bootstrap"
	"github.com/firebreak-dev/firebreak/internal/ops/bundle"
	"github.com/firebreak-dev/firebreak/internal/ops/canary"
	"github.com/firebreak-dev/firebreak/internal/ops/explain"
	"github.com/firebreak-dev/firebreak/internal/ops/load"
	"github.com/firebreak-dev/firebreak/internal/ops/machine"
	"github.com/firebreak-dev/firebreak/internal/ops/query"
	"github.com/firebreak-dev/firebreak/internal/ops/rollout"
	"github.com/firebreak-dev/firebreak/internal/ops/shell"
	"github.com/firebreak-dev/firebreak/internal/ops/survey"
	"github.com/firebreak-dev/firebreak/internal/ops/watch"
	"github.com/firebreak-dev/firebreak/router/history"
	"github.com/firebreak-dev/firebreak/router/overview"
)

// documented returns the words between backquotes in the section on JSON, and in the
// pages that it links to for values that several answers share.
func documented(t *testing.T) map[string]bool {
	t.Helper()
	out := map[string]bool{}
	for _, name := range []string{"cli", "coverage", "troubles"} {
		data, err := os.ReadFile("../../../docs/reference/" + name + ".md")
		if err != nil {
			t.Fatal(err)
		}
		_, section, _ := strings.Cut(string(data), "\n## JSON\n")
		for _, span := range regexp.MustCompile("`[^`]+`").FindAllString(cmp.Or(section, string(data)), -1) {
			for _, word := range regexp.MustCompile(`\w+`).FindAllString(span, -1) {
				out[word] = true
			}
		}
	}
	return out
}

func TestEveryKeyOfTheJSONIsDocumented(t *testing.T) {
	words := documented(t)
	for _, v := range []any{
		survey.Process{}, forgotten{}, trouble.Trouble{}, listedApp{}, listedContext{}, foundRegion{}, whereAnswer{}, explain.Answer{}, bundle.About{}, history.Change{}, query.Answer{}, coverage.Entry{}, machine.Machine{}, machine.Written{}, watch.Event{}, waitAnswer{}, withheldCells{}, verifyAnswer{}, canary.Answer{},
		rollout.Plan{}, rollout.NodeStatus{}, rollout.Difference{}, rollout.Region{}, schemaChange{}, query.Executed{}, query.Event{}, shell.Result{}, load.Result{}, corrosion.Event{}, corrosion.Comparison{},
		devfile.Dev{}, devfile.Node{}, bootstrap.Result{}, joinAnswer{}, hostLeft{},
		admission.Created{}, admission.Left{}, authority.Status{}, authority.Result{}, overview.Runway{},
	} {
		for _, key := range jsonKeys(reflect.TypeOf(v)) {
			if !words[key] {
				t.Errorf("%T: key %s is not documented", v, key)
			}
		}
	}
}

// jsonKeys lists the JSON keys of a struct and of the structs in it.
func jsonKeys(typ reflect.Type) []string {
	for typ.Kind() == reflect.Pointer || typ.Kind() == reflect.Slice {
		typ = typ.Elem()
	}
	if typ.Kind() != reflect.Struct || typ == reflect.TypeFor[record.Value]() {
		return nil
	}
	var out []string
	for i := range typ.NumField() {
		f := typ.Field(i)
		if !f.IsExported() && !f.Anonymous { // JSON leaves it out
			continue
		}
		if key, _, _ := strings.Cut(f.Tag.Get("json"), ","); key != "" && key != "-" {
			out = append(out, key)
		}
		if f.Type != reflect.SliceOf(typ) { // a trouble has troubles
			out = append(out, jsonKeys(f.Type)...)
		}
	}
	return out
}
