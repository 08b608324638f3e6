package network_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/firebreak-dev/firebreak/internal/host/network"
)

func inOrder(n int) (order []int) {
	for i := range n {
		order = append(order, i)
	}
	return order
}

func TestCycleFollowsTheList(t *testing.T) {
	for name, tt := range map[string]struct {
		lists []string // the list at the start, and after each address
		want  string
	}{
		"a fixed list":             {[]string{"a b", "a b", "a b", "a b"}, "a b a b"},
		"a removed one is skipped": {[]string{"a b c", "a c", "a c"}, "a c a"},
		"a new one comes first":    {[]string{"a", "a b", "a b"}, "a b a"},
		"new ones starve none":     {[]string{"p z", "q z", "r z", "s z"}, "p z r z"},
	} {
		var got []string
		list := network.Addresses(func() ([]string, <-chan struct{}) { return strings.Fields(tt.lists[len(got)]), nil })
		for address := range list.Cycle(t.Context(), inOrder) {
			got = append(got, address)
			if len(got) == len(tt.lists) {
				break
			}
		}
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%s: %q, want %q", name, got, tt.want)
		}
	}
}

func TestCycleWaitsWhileTheListIsEmpty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		var list, got []string
		changed := make(chan struct{})
		addresses := network.Addresses(func() ([]string, <-chan struct{}) { return list, changed })
		go func() {
			for address := range addresses.Cycle(ctx, inOrder) {
				list, got = nil, append(got, address)
			}
		}()
		synctest.Wait()
		old := changed
		list, changed = []string{"a"}, make(chan struct{})
		close(old)
		synctest.Wait()
		cancel()
		if fmt.Sprint(got) != "[a]" {
			t.Errorf("got %v, want [a]", got)
		}
	})
}
