package worker_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/region/worker"
)

func TestAPartThatCannotBeListedStaysUnconfirmedEvenAcrossARestart(t *testing.T) {
	play(t, func(s *scene) {
		cluster := (&source{name: "cluster"}).set(udp("blog.a", "blog", 1), udp("shop.a", "shop", 2), udp("shop.b", "shop", 3))
		believed := cluster.verified()
		believed.Forgets = worker.ForgetsNothing
		s.start(believed)
		cluster.set(udp("blog.b", "blog", 4), worker.Machine{ID: "shop.*", KeepPrefix: "shop.", Err: errors.New("forbidden")})
		s.has("blog.b started, shop.a started, shop.b started")
		s.start()
		time.Sleep(2 * time.Minute)
		s.hasUnconfirmed("shop.a", "shop.b")
		cluster.set(udp("shop.a", "shop", 2))
		s.has("shop.a started")
		s.hasUnconfirmed()
	})
}

func TestAPrefixAlsoKeepsMachinesWhoseIDsWereCutInsideIt(t *testing.T) {
	play(t, func(s *scene) {
		prefix := strings.Repeat("n", 130) + "."
		cluster := (&source{name: "cluster"}).set(udp(prefix+"a", "shop", 1))
		local := cluster.verified()
		local.Local = true
		local.Forgets = worker.ForgetsNothing
		s.start(local)
		cluster.set(worker.Machine{ID: "all", KeepPrefix: prefix, Err: errors.New("forbidden")})
		s.start()
		time.Sleep(time.Minute)
		if rows := s.node.Rows(); len(rows) != 1 {
			t.Errorf("got %q", describe(rows))
		}
	})
}
