package real

import (
	"reflect"

	"github.com/pelletier/go-toml/v2"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
)

// Install makes child processes run another program from their next start on.
func (f *Fleet) Install(program string, nodes ...devfleet.Node) {
	for _, n := range nodes {
		f.members[n.String()].program.Store(&program)
	}
}

func (f *Fleet) program(n devfleet.Node) string {
	if p := f.members[n.String()].program.Load(); p != nil {
		return *p
	}
	return f.cfg.Binary
}

// withoutNewKeys removes the keys from a configuration file that an older release may
// refuse: the list of routers, which 0.2 lacks, and all that have their zero value.
func withoutNewKeys(text []byte) ([]byte, error) {
	var keys map[string]any
	if err := toml.Unmarshal(text, &keys); err != nil {
		return nil, err
	}
	for _, key := range []string{"routers", "postgres", "postgres_read_only"} {
		delete(keys, key)
	}
	dropZeros(keys)
	return toml.Marshal(keys)
}

func dropZeros(keys map[string]any) {
	for key, value := range keys {
		if table, ok := value.(map[string]any); ok {
			dropZeros(table)
		} else if reflect.ValueOf(value).IsZero() {
			delete(keys, key)
		}
	}
}
