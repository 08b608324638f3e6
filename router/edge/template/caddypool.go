package template

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/renameio/v2"
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// Caddy reads a pool file for each request to a route. So it needs no running edge, and no reload for a
// change of machines. It can only apply regular expressions to the file, which is therefore made of choices
// by one hexadecimal digit: a separator, the digits that choose a text, "=", and the text.
//
// The first line has three nested choices, by the random digits of a request. They end in one of the best
// machines, after its position in the pool modulo 16. Here, 10.0.0.1 gets a quarter of the requests:
//
//	|0123=;0123456789abcdef=,0123456789abcdef=0/10.0.0.1:80|456789abcdef=;0123456789abcdef=,0123456789abcdef=1/10.0.0.2:80
//
// The second line is a choice by that position, with the separator "+". It has the machines for retries.
const (
	poolSeparators = "|;,"
	poolDigits     = 16
	poolSlots      = poolDigits * poolDigits * poolDigits // a machine's share is rounded to these

	poolNotice     = "README" // the Caddyfile imports it
	poolNoticeText = "# Firebreak writes the machines of routes into this directory, and Caddy reads them for each request.\n"

	parallelWrites = 16 // each waits for the disk
)

// CaddyPools is the pool files of the routes.
type CaddyPools struct {
	Notice string            // the path of a file with only a comment, which tells whether Caddy can read the others
	Files  map[string]string // the paths, by CaddyRule.Pool with the host in lower case
}

func poolsOf(to string) string { return beside(to, ".pools") }

// Pools returns the pool files. The edge writes them only for a template that asks.
func (c *Caddy) Pools() *CaddyPools {
	p := c.pass
	if c.pools != nil {
		return c.pools
	}
	dir := poolsOf(p.inputs.to)
	c.pools = &CaddyPools{Notice: filepath.Join(dir, poolNotice), Files: map[string]string{}}
	p.poolFiles = map[string]string{poolNotice: poolNoticeText}
	targets := map[string][]endpoint.Target{} // of each app's last route; the next usually has the same
	texts := map[string]string{}
	for _, site := range p.routing.table.Sites() {
		for _, r := range site.Routes {
			if r.Host != site.Host { // the site of its wildcard has it
				continue
			}
			name := backend.RouteLabel(r.Pattern)
			pool := strings.Replace(p.caddyPoolOf(r.Pattern), "${1}", r.Host, 1)
			c.pools.Files[pool] = filepath.Join(dir, name)
			p.counted(strings.ToLower(pool), r.App)
			if r.Vacant() {
				p.poolFiles[name] = ""
				continue
			}
			if own := p.poolTargets(backend.PoolOf(r)); !slices.EqualFunc(own, targets[r.App], sameTarget) {
				targets[r.App] = own
				texts[r.App] = poolText(own)
			}
			p.poolFiles[name] = texts[r.App]
		}
	}
	return c.pools
}

func sameTarget(a, b endpoint.Target) bool {
	return a.Addr == b.Addr && a.Rank == b.Rank && a.Load == b.Load
}

// poolText returns the pool file of some targets, which is empty without any.
func poolText(targets []endpoint.Target) string {
	if len(targets) == 0 {
		return ""
	}
	var ends []float64 // of each best machine's part of the load
	var total float64
	for _, t := range endpoint.Best(targets) {
		total += t.Load
		ends = append(ends, total)
	}
	machineAt := func(slot int) int {
		i, _ := slices.BinarySearch(ends, total*(float64(slot)+0.5)/poolSlots)
		return i
	}
	var choose func(separators string, first, slots int) string
	choose = func(separators string, first, slots int) string {
		if separators == "" {
			i := machineAt(first)
			return fmt.Sprintf("%x/%v", i%poolDigits, targets[i].Addr)
		}
		each := slots / poolDigits
		span := func(digit int) [2]int { // equal for two digits only if one machine has both
			begin := first + digit*each
			return [2]int{machineAt(begin), machineAt(begin + each - 1)}
		}
		return choice(separators[0], span, func(digit int) string { return choose(separators[1:], first+digit*each, each) })
	}
	position := func(digit int) int { return min(digit, len(targets)-1) } // a request may have chosen in an earlier file
	retries := choice('+', position, func(digit int) string { return retryList(targets, position(digit)) })
	return choose(poolSeparators, 0, poolSlots) + "\n" + retries + "\n"
}

// choice returns a choice by one digit. Neighbouring digits with the same key share the text of the first.
func choice[K comparable](separator byte, key func(digit int) K, text func(digit int) string) string {
	var out strings.Builder
	for first, end := 0, 0; first < poolDigits; first = end {
		for end < poolDigits && key(end) == key(first) {
			end++
		}
		fmt.Fprintf(&out, "%c%s=%s", separator, "0123456789abcdef"[first:end], text(first))
	}
	return out.String()
}

// retryList returns the address at a position, and then 16 from all over the pool that have another position
// modulo 16. A small pool repeats its machines.
func retryList(targets []endpoint.Target, position int) string {
	var others []int
	for i := range targets {
		if i%poolDigits != position || len(targets) == 1 {
			others = append(others, i)
		}
	}
	list := []string{targets[position].Addr.String()}
	for i := range poolDigits {
		at := position + i*max(len(others), poolDigits)/poolDigits
		list = append(list, targets[others[at%len(others)]].Addr.String())
	}
	return strings.Join(list, " ")
}

// writePools makes the pool files those of the last rendering. Caddy follows at once, whether or not a
// change of its configuration passes later. A file that cannot be written keeps its text.
func (t *target) writePools() error {
	files := t.inputs.last.poolFiles
	if files == nil || t.To == Stdout {
		return nil
	}
	dir := poolsOf(t.To)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return writeError(filepath.Dir(dir), err)
	}
	_ = os.Chmod(dir, 0o755) // despite the umask; the edge's DNS server tells local users the same
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if _, used := files[e.Name()]; !used {
			err = cmp.Or(err, remove(filepath.Join(dir, e.Name())))
		}
	}
	changed := map[string][]string{} // paths, by their new text
	for name, text := range files {
		path := filepath.Join(dir, name)
		if old, err := os.ReadFile(path); err != nil || string(old) != text {
			changed[text] = append(changed[text], path)
		}
	}
	var writes errgroup.Group
	writes.SetLimit(parallelWrites)
	for text, paths := range changed {
		writes.Go(func() error { return replaceAll(dir, paths, text) })
	}
	if err := cmp.Or(writes.Wait(), err); err != nil {
		return writeError(dir, err)
	}
	return nil
}

// replaceAll gives several files of a directory one text, each atomically. They become links to one file,
// because an app may have thousands of routes.
func replaceAll(dir string, paths []string, text string) error {
	if err := renameio.WriteFile(paths[0], []byte(text), 0o644, renameio.WithTempDir(dir), renameio.IgnoreUmask()); err != nil {
		return err
	}
	for _, path := range paths[1:] {
		if err := os.Link(paths[0], path+".new"); err != nil {
			return err
		}
		if err := os.Rename(path+".new", path); err != nil {
			return err
		}
	}
	return nil
}
