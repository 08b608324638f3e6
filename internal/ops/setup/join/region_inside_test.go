package join

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func TestOnlyAFencedNodeIsToldToMoveItsDataAway(t *testing.T) {
	node := &config.Region{Common: config.Common{Data: t.TempDir()}, Region: "iad", Generation: "2-0000000000000007"}
	if err := (Config{}).checkGeneration(node, "3-0000000000000001"); err != nil {
		t.Errorf("without a database: %v", err)
	}
	if err := os.WriteFile(filepath.Join(node.Data, "node.db"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for listed, fenced := range map[string]bool{"1-0000000000000009": false, "2-0000000000000009": false, "3-0000000000000001": true} {
		if err := (Config{}).checkGeneration(node, listed); (err != nil) != fenced {
			t.Errorf("with the listed generation %s: %v", listed, err)
		}
	}
}
