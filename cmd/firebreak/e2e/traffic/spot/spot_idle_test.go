//go:build idle

package spot

import (
	"math/rand/v2"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

func TestEveryHostIsReplacedFiveTimes(t *testing.T) {
	random := rand.New(rand.NewPCG(seeded.First(t), 0))
	t.Run("oldest", func(t *testing.T) { play(t, 5, oldestFirst) })
	t.Run("random", func(t *testing.T) { play(t, 5, random.Shuffle) })
}
