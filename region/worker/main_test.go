package worker_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/testmain"
)

func TestMain(m *testing.M) {
	testmain.Overlap(6)
	m.Run()
}
