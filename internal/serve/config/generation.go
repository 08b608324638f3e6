package config

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
)

// ParseGeneration parses the text that Generation.String returns. It accepts no
// other form.
func ParseGeneration(s string) (appreport.Generation, error) {
	if s == "" {
		return appreport.Generation{}, errors.New("is missing: 'firebreak region add' prints it")
	}
	number, bits, _ := strings.Cut(s, "-")
	n, err := strconv.ParseUint(number, 10, 64)
	b, berr := strconv.ParseUint(bits, 16, 64)
	g := appreport.Generation{Number: n, Bits: b}
	if err != nil || berr != nil || n == 0 || n > math.MaxInt64 || g.String() != s {
		return appreport.Generation{}, fmt.Errorf("%q: want a positive number, a dash and 16 hex digits, such as 1-0123456789abcdef", s)
	}
	return g, nil
}
