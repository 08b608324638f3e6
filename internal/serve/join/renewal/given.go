package renewal

import (
	"encoding/json"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// maxGivenBytes limits the size of the file.
const maxGivenBytes = 64 << 10

// Given has addresses that a user gave to 'firebreak join', usually DNS names. A process tries them,
// but expects nobody there: one that leads nowhere raises no alarm, and delays no start.
type Given struct {
	Globals []string `json:"globals"` // gRPC host:port
	Seeds   []string `json:"seeds"`   // gossip host:port
}

func givenFile(f identity.Files) string { return beside(f, ".given.json") }

// ReadGiven returns the saved addresses. A missing or damaged file has none.
func ReadGiven(f identity.Files) Given {
	data, _ := statefile.Read(givenFile(f), maxGivenBytes)
	return decodeGiven(data)
}

func decodeGiven(data []byte) Given {
	var g Given
	if json.Unmarshal(data, &g) != nil {
		return Given{}
	}
	return Given{Globals: dialable(g.Globals), Seeds: dialable(g.Seeds)}
}

// Save replaces each saved list with that of g, unless that is empty. The process needs no restart.
func (g Given) Save(f identity.Files) error {
	old := ReadGiven(f)
	if len(g.Globals) == 0 {
		g.Globals = old.Globals
	}
	if len(g.Seeds) == 0 {
		g.Seeds = old.Seeds
	}
	if slices.Equal(g.Globals, old.Globals) && slices.Equal(g.Seeds, old.Seeds) {
		return nil
	}
	data, _ := json.Marshal(g) // it has only strings
	return identity.ReplaceFile(givenFile(f), append(data, '\n'), 0o600)
}
