package real

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/lab/testmain"
)

func TestMain(m *testing.M) {
	testmain.UseSystemTools()
	m.Run()
}
