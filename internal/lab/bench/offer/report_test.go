package offer

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestEveryKeyOfTheReportIsDocumented(t *testing.T) {
	data, err := os.ReadFile("../../../../docs/reference/cli.md")
	if err != nil {
		t.Fatal(err)
	}
	_, row, _ := strings.Cut(string(data), "\n| `bench` | ")
	row, _, _ = strings.Cut(row, "\n")
	words := strings.FieldsFunc(row, func(r rune) bool { return strings.ContainsRune("`[]{}:,. ", r) })
	for _, v := range []any{Report{}, Fault{}} {
		for i := range reflect.TypeOf(v).NumField() {
			key, _, _ := strings.Cut(reflect.TypeOf(v).Field(i).Tag.Get("json"), ",")
			if !slices.Contains(words, key) {
				t.Errorf("key %s of the report is not documented", key)
			}
		}
	}
}
