package proof

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// rowFault is a fault of a region of three nodes. The nodes change their places in each round.
type rowFault struct {
	name string
	do   func(ctx context.Context, s *stage, a, b, c devfleet.Node) error
}

// Lost shows that an acknowledged write is not lost while a disk has it.
func Lost(ctx context.Context, cfg Config) (Table, error) {
	head := []string{"fault, while all 3 nodes write", "rounds", "rows acknowledged", "rows lost"}
	return rounds(ctx, cfg, head, func(v devfleet.Lag) (int, int) { return v.Live, v.Missing }, []rowFault{
		{"kill -9 of one node", func(ctx context.Context, s *stage, a, b, c devfleet.Node) error {
			return s.whileWriting(ctx, func() error { return s.Kill(ctx, a) }, a, b, c)
		}},
		{"kill -9 of all nodes at once", func(ctx context.Context, s *stage, a, b, c devfleet.Node) error {
			return s.whileWriting(ctx, func() error { return s.Kill(ctx, a, b, c) }, a, b, c)
		}},
		{"a node is cut off, keeps writing, and is killed", func(ctx context.Context, s *stage, a, b, c devfleet.Node) error {
			s.cutOff(a)
			return s.whileWriting(ctx, func() error { return s.Kill(ctx, a) }, a, b, c)
		}},
		{"a node loses its disk after a peer has its rows", func(ctx context.Context, s *stage, a, b, c devfleet.Node) error {
			if err := s.fill(ctx, a, b, c); err != nil {
				return err
			}
			return s.whileWriting(ctx, func() error { return errors.Join(s.Kill(ctx, a), s.Wipe(a)) }, b, c)
		}},
	})
}

// Deleted shows that a node which has missed a delete does not bring the row back.
func Deleted(ctx context.Context, cfg Config) (Table, error) {
	head := []string{"fault", "rounds", "rows deleted", "rows that came back"}
	return rounds(ctx, cfg, head, func(v devfleet.Lag) (int, int) { return v.Deleted, v.Returned }, []rowFault{
		{"a peer is down during the delete", func(ctx context.Context, s *stage, a, b, _ devfleet.Node) error {
			return errors.Join(s.fill(ctx, a), s.Kill(ctx, b), s.audit.DeleteHalf(ctx, a))
		}},
		{"a peer is cut off until the deleting node has died", func(ctx context.Context, s *stage, a, b, c devfleet.Node) error {
			err := s.fill(ctx, a)
			s.cutOff(b)
			err = errors.Join(err, s.deleteAndSpread(ctx, a, c), s.Kill(ctx, a))
			s.HealNetwork()
			return errors.Join(err, s.audit.Spread(ctx, b, c))
		}},
		{"both peers' disks are rolled back to before the delete", func(ctx context.Context, s *stage, a, b, c devfleet.Node) error {
			return s.withOldDisks(ctx, a, b, c)
		}},
		{"the deleting node's disk is rolled back likewise", func(ctx context.Context, s *stage, a, _, _ devfleet.Node) error {
			return s.withOldDisks(ctx, a, a)
		}},
	})
}

// rounds repeats each fault, heals the region, and compares each node with the truth. Count
// returns the rows that the experiment is about, and how many of them are wrong.
func rounds(
	ctx context.Context, cfg Config, head []string, count func(devfleet.Lag) (all, wrong int), faults []rowFault,
) (Table, error) {
	table := Table{head}
	err := withStage(ctx, cfg, devfleet.Spec{Regions: []fleet.Region{near}, Workers: 3}, func(s *stage) error {
		nodes := s.Plan().Nodes
		for _, f := range faults {
			cfg.Say(f.name)
			var v devfleet.Lag
			before := s.Truth().Judge(near, nil, time.Now())
			for round := 0; round < cfg.Rounds && v.Current(); round++ {
				err := f.do(ctx, s, nodes[round%3], nodes[(round+1)%3], nodes[(round+2)%3])
				if err = errors.Join(err, s.heal(ctx)); err == nil {
					v, err = s.audit.Settle(ctx, nodes...)
				}
				if err != nil {
					return fmt.Errorf("%s: %w", f.name, err)
				}
			}
			earlier, _ := count(before)
			all, wrong := count(v)
			table = append(table, []string{f.name, strconv.Itoa(cfg.Rounds), strconv.Itoa(all - earlier), strconv.Itoa(wrong)})
			if !v.Current() || all <= earlier {
				return fmt.Errorf("%s: after %d more rows, the nodes are missing %d rows and show %d deleted rows",
					f.name, all-earlier, v.Missing, v.Returned)
			}
		}
		return nil
	})
	return table, err
}

// keepWriting writes at each node until stop is called. Writes that fail are not acknowledged,
// so they are not judged.
func (s *stage) keepWriting(ctx context.Context, pause time.Duration, nodes ...devfleet.Node) (stop func()) {
	return background(ctx, func(running context.Context) {
		var writers sync.WaitGroup
		defer writers.Wait()
		for _, n := range nodes {
			writers.Go(func() {
				for backoff.Wait(running, pause) == nil {
					_ = s.audit.Write(ctx, n)
				}
			})
		}
	})
}

// whileWriting injects a fault after the nodes have written for half a second. They go on
// writing, so writes are under way when it strikes. Each node first acknowledges a few writes,
// because on a busy host half a second may pass without one.
func (s *stage) whileWriting(ctx context.Context, fault func() error, nodes ...devfleet.Node) error {
	if err := s.write(ctx, 8, nodes...); err != nil {
		return err
	}
	defer s.keepWriting(ctx, time.Millisecond, nodes...)()
	return errors.Join(backoff.Wait(ctx, 500*time.Millisecond), fault())
}

// fill writes some rows at each of the nodes, and waits until their region has them.
func (s *stage) fill(ctx context.Context, nodes ...devfleet.Node) error {
	if err := s.write(ctx, 40, nodes...); err != nil {
		return err
	}
	return s.audit.Spread(ctx, s.Plan().In(nodes[0].Region)...)
}

// write waits until each of the nodes has acknowledged so many writes.
func (s *stage) write(ctx context.Context, count int, nodes ...devfleet.Node) error {
	for _, n := range nodes {
		for range count {
			if err := await(ctx, patience, func(ctx context.Context) error { return s.audit.Write(ctx, n) }); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *stage) deleteAndSpread(ctx context.Context, deleter devfleet.Node, to ...devfleet.Node) error {
	if err := await(ctx, patience, func(ctx context.Context) error { return s.audit.DeleteHalf(ctx, deleter) }); err != nil {
		return err
	}
	return s.audit.Spread(ctx, to...)
}

// withOldDisks copies the disks of some nodes, lets the whole region learn of a delete, and
// puts the copies back.
func (s *stage) withOldDisks(ctx context.Context, deleter devfleet.Node, nodes ...devfleet.Node) error {
	images, err := os.MkdirTemp(s.dir, "images")
	if err != nil {
		return err
	}
	if err := errors.Join(s.fill(ctx, deleter), s.Stop(ctx, nodes...)); err != nil {
		return err
	}
	for _, n := range nodes {
		err = errors.Join(err, os.CopyFS(filepath.Join(images, string(n.Name)), os.DirFS(filepath.Dir(s.DB(n)))))
	}
	if err := errors.Join(err, s.heal(ctx), s.deleteAndSpread(ctx, deleter, s.Plan().Nodes...), s.Kill(ctx, nodes...)); err != nil {
		return err
	}
	for _, n := range nodes {
		dir := filepath.Dir(s.DB(n))
		err = errors.Join(err, os.RemoveAll(dir), os.Rename(filepath.Join(images, string(n.Name)), dir))
	}
	return err
}
