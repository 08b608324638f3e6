package guide

import (
	"os"
	"testing"
)

func TestServiceFilesGuideWorksAsPastedAndTheUnitHoldsItsPromises(t *testing.T) {
	unit, err := os.ReadFile("testdata/worker-unit")
	if err != nil {
		t.Fatal(err)
	}
	onWorker(t, page{name: "service-files.md", after: string(unit)},
		"\n  source files answers\n", "\nthe unit holds its promises\n")
}
