package pgvalue_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
)

func TestSpaceAroundArrayElementsIsIgnored(t *testing.T) {
	got, err := pgvalue.FromText(pgvalue.Text.Array(), `{ a b , " c\" , ", NULL }`)
	if want := `["a b"," c\" , ",null]`; err != nil || got.Data != want {
		t.Errorf("got %s, %v; want %s", got.Data, err, want)
	}
}
