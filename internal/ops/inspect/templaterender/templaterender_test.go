package templaterender

import (
	"testing"

	"github.com/firebreak-dev/firebreak/router/edge/template"
)

func TestTemplateIsACanaryOnlyWhileItRunsWithACheckOrAReload(t *testing.T) {
	for _, c := range []struct {
		once bool
		spec template.Spec
		want bool
	}{
		{false, template.Spec{To: "file", Check: "true"}, true},
		{false, template.Spec{To: "file", Reload: "true"}, true},
		{false, template.Spec{To: "file"}, false},
		{true, template.Spec{To: "file", Check: "true", Reload: "true"}, false},
	} {
		if got := (Job{Once: c.once}).canary([]template.Spec{{To: template.Stdout}, c.spec}); got != c.want {
			t.Errorf("once %v, %+v: %v", c.once, c.spec, got)
		}
	}
}
