package renewal

import (
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func FuzzDecodeGiven(f *testing.F) {
	f.Add([]byte(`{"globals":["g.example:7501","0.0.0.0:1"],"seeds":["no port"]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		g := decodeGiven(data)
		for _, address := range slices.Concat(g.Globals, g.Seeds) {
			if err := config.CheckDialable(address); err != nil {
				t.Error(err)
			}
		}
	})
}
