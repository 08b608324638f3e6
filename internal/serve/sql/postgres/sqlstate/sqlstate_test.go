package sqlstate_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

func TestAddingToAnErrorLeavesTheSharedOneAsItIs(t *testing.T) {
	shared := sqlstate.BadText.Errorf("no %s", "array")
	got := shared.WithHint("Write %s.", "{1}").In("parameter $1")
	if want := (sqlstate.Error{Code: "22P02", Message: "parameter $1: no array", Hint: "Write {1}."}); *got != want {
		t.Errorf("got %+v", *got)
	}
	if shared.Error() != "no array" || shared.Hint != "" {
		t.Errorf("the shared error has become %+v", *shared)
	}
}
