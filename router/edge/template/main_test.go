package template

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/testmain"
)

func TestMain(m *testing.M) {
	testmain.UseSystemTools()
	m.Run()
}
