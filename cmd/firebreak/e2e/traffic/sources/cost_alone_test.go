//go:build alone

package sources

import "testing"

func TestThousandCheckedMachinesWriteNothing(t *testing.T) { restWithThousandMachines(t) }
