package boot_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/system/boot"
)

func TestShortIDIsTheStartOfTheKernelsID(t *testing.T) {
	if id := boot.ShortID(); !regexp.MustCompile(`^[0-9a-f]{8}$`).MatchString(id) || !strings.HasPrefix(boot.ID(), id) {
		t.Errorf("the id is %q, and the short one %q", boot.ID(), id)
	}
}
