package files

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

const headerExample = `header = {X-Forwarded-Proto = "https"}`

// withHeader returns c with the headers of the table check.header.
func (p *parser) withHeader(c check.Check, value any) check.Check {
	table, isTable := value.(map[string]any)
	if !isTable && value != nil {
		p.add("check.header", errors.New("want a table, such as "+headerExample))
	}
	for _, name := range slices.Sorted(maps.Keys(table)) {
		var err error
		switch text, isText := table[name].(string); {
		case name == "route" && isText: // a header of this name is valid, so the machine stays published
			p.warn("check.header", `"route" is sent as a header: capitalize it, or move it above the file's first [table]`)
			c, err = c.WithHeader(name, text)
		case isKey(keys{}, name) || isKey(checkTable{}, name): // a line that is appended to a file lands in its last table
			err = fmt.Errorf("%q is a key of the file: move it out of this table; if it is a header, capitalize it", name)
		case !isText:
			err = errors.New("want each value in quotes, as in " + headerExample)
		default:
			c, err = c.WithHeader(name, text)
		}
		p.add("check.header", err)
	}
	return c
}

// isKey reports whether a struct has a field with this TOML name.
func isKey(table any, name string) bool {
	return slices.ContainsFunc(configfile.Fields(table), func(f configfile.Field) bool { return f.Key == name })
}
