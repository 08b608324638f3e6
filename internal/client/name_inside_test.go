package client

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

func TestANameMustMeanOneNodeWithAnAddress(t *testing.T) {
	nodes := []overview.Node{
		{Role: Region, Region: "iad", Name: "w1", GRPC: "iad:1"}, {Role: Region, Region: "ams", Name: "w1", GRPC: "ams:1"},
		{Role: Region, Region: "ams", Name: "w2"}, {Role: Global, Name: "g1", GRPC: "global:1"},
	}
	for name, want := range map[string]string{
		"ams/w1": "ams:1", "g1": "global:1", "global/g1": "global:1",
		"w1": "give iad/w1 or ams/w1", "w2": "knows no address", "fra/w1": "knows no node",
	} {
		if got := fmt.Sprint(addressOf(name, slices.Clone(nodes))); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}
