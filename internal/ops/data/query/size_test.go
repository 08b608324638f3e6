package query_test

import (
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/ops/data/query"
)

func TestStatementsOverTheSizeOfARequestAreNotSent(t *testing.T) {
	_, err := query.Node{Timeout: time.Minute}.Write(t.Context(), query.Statement{SQL: strings.Repeat(" ", 4<<20)})
	if err == nil || !strings.Contains(err.Error(), "over the limit of 4 MiB") {
		t.Errorf("error %v, want one that names the limit", err)
	}
}
