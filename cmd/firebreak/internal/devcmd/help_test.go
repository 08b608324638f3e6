package devcmd

import (
	"reflect"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/firebreak-dev/firebreak/internal/dev/session"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/propagation"
	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
)

func TestHelpNamesEveryJSONKey(t *testing.T) {
	reportKeys := []string{"push", "sync"} // keys of maps
	for _, tier := range propagation.Tiers {
		reportKeys = append(reportKeys, string(tier))
	}
	for command, keys := range map[string][]string{
		"--help":         append(reportKeys, jsonKeys(reflect.TypeFor[session.Report](), reflect.TypeFor[devfile.Dev]())...),
		"compare --help": jsonKeys(reflect.TypeFor[session.Comparison]()),
		"upgrade --help": jsonKeys(reflect.TypeFor[session.Rehearsal]()),
	} {
		cmd, _, err := Command("test").Find(strings.Fields(command))
		if err != nil {
			t.Fatal(err)
		}
		_, section, _ := strings.Cut(cmd.Long, "\nJSON output:\n")
		for _, key := range keys {
			if !regexp.MustCompile(`\b` + key + `\b`).MatchString(section) {
				t.Errorf("dev %s does not document the key %q", command, key)
			}
		}
	}
}

// jsonKeys returns the JSON keys of the types, and of all types nested in them.
func jsonKeys(types ...reflect.Type) (keys []string) {
	for _, t := range types {
		switch t.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Map:
			keys = append(keys, jsonKeys(t.Elem())...)
		case reflect.Struct:
			for i := range t.NumField() {
				field := t.Field(i)
				key, _, _ := strings.Cut(field.Tag.Get("json"), ",")
				switch {
				case key == "-" || !field.IsExported():
					continue
				case key != "":
					keys = append(keys, key)
				case !field.Anonymous:
					keys = append(keys, field.Name)
				}
				keys = append(keys, jsonKeys(field.Type)...)
			}
		}
	}
	return keys
}

func TestHelpFitsIn80Columns(t *testing.T) {
	dev := Command("test")
	for _, cmd := range append(dev.Commands(), dev) {
		for line := range strings.SplitSeq(cmd.Long, "\n") {
			if utf8.RuneCountInString(line) > 80 {
				t.Errorf("%s: line is too long: %s", cmd.Name(), line)
			}
		}
	}
}
