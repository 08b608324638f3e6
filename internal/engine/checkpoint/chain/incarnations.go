package chain

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/storage"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// Folder returns the folder for the checkpoints of one incarnation of a node.
func Folder(w record.Incarnation) string {
	return nodeFolder(w.Node) + "/" + startFolder(w)
}

func nodeFolder(n record.Node) string         { return url.PathEscape(string(n)) }
func startFolder(w record.Incarnation) string { return fmt.Sprintf("%d-%016x", w.Boot, w.Bits) }

// Incarnations lists the incarnations that have checkpoints, for each node the newest
// first. An empty node means all nodes.
func Incarnations(ctx context.Context, in storage.Storage, node record.Node) ([]record.Incarnation, error) {
	nodes := []string{nodeFolder(node)}
	if node == "" {
		var err error
		if nodes, err = in.Folders(ctx, ""); err != nil {
			return nil, fmt.Errorf("list checkpoints: %w", err)
		}
	}
	var out []record.Incarnation
	for _, folder := range nodes {
		name, err := url.PathUnescape(folder)
		if err != nil {
			continue // not a folder of ours
		}
		starts, err := in.Folders(ctx, folder)
		if err != nil {
			return nil, fmt.Errorf("list checkpoints: %w", err)
		}
		for _, s := range starts {
			if w, ok := parseStart(record.Node(name), s); ok {
				out = append(out, w)
			}
		}
	}
	slices.SortFunc(out, func(a, b record.Incarnation) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(b.Boot, a.Boot), cmp.Compare(a.Bits, b.Bits))
	})
	return out, nil
}

func parseStart(node record.Node, folder string) (record.Incarnation, bool) {
	boot, bits, _ := strings.Cut(folder, "-")
	b, err1 := strconv.ParseUint(boot, 10, 64)
	x, err2 := strconv.ParseUint(bits, 16, 64)
	w := record.Incarnation{Node: node, Boot: b, Bits: x}
	return w, err1 == nil && err2 == nil && startFolder(w) == folder
}
