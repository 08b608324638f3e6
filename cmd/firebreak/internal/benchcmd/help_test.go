package benchcmd_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/benchcmd"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/dev/benchload"
)

func TestEveryKeyOfTheReportIsDocumented(t *testing.T) {
	for _, c := range benchcmd.Command().Commands() {
		for _, typ := range []reflect.Type{reflect.TypeFor[benchload.Report](), reflect.TypeFor[benchload.Fault]()} {
			for field := range typ.Fields() {
				if key, _, _ := strings.Cut(field.Tag.Get("json"), ","); !slices.Contains(jsonhelp.Keys(c), key) {
					t.Errorf("the help of %s does not describe the key %s", c.CommandPath(), key)
				}
			}
		}
	}
}
