package core_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

func traits(text string) func(*regionv1.Machine) {
	return func(m *regionv1.Machine) { m.Metadata = `{"firebreak": {` + text + `}}` }
}

// withTraits returns a core that has machines with weights and tags in iad.
func withTraits(keepMetadata bool) *catalog {
	c := served()
	c.KeepMetadata = keepMetadata
	for i, text := range []string{
		`"weight": 65535, "tags": ["x", "Y"]`, `"tags": ["x", "Y"]`, `"tags": ["x", "z"]`, `"weight": 2`, `"weight": 0`,
		`"weight": 4294967296`, `"weight": 7, "tags": [` + strings.Repeat(`"x",`, 3000) + `"x"]`, // of a hostile region
	} {
		c.feed(in("iad", machine(fmt.Sprint("m", i), fmt.Sprint("10.0.1.", i), traits(text))))
	}
	return c
}

func (c *catalog) traits() (text string) {
	for _, e := range c.app.Endpoints {
		text += fmt.Sprintf("%s=%d%v ", e.Machine, e.Weight, e.Tags)
	}
	return fmt.Sprint(text, "idle ", c.app.Idle)
}

func TestWeightsAndTagsNeedNoMetadataAndSurviveTheFile(t *testing.T) {
	const want = "a=1[] i=1[] m0=65535[x Y] m1=1[x Y] m2=1[x z] m3=2[] m5=1[] m6=1[] idle 1"
	for _, keepMetadata := range []bool{false, true} {
		c, loaded := withTraits(keepMetadata), &catalog{Core: core.New("")}
		if _, err := loaded.Load(c.Append(nil, "test", now), "test", now); err != nil {
			t.Fatal(err)
		}
		if loaded.feed(); c.traits() != want || loaded.traits() != want {
			t.Errorf("got %s\nand from the file %s\nwant %s", c.traits(), loaded.traits(), want)
		}
	}
}

// body returns the part of the core's file that core.Seal takes.
func (c *catalog) body() []byte {
	const checksum = 8
	file := c.Append(nil, "test", time.UnixMilli(0))
	return file[len(core.Seal(nil))-checksum : len(file)-checksum]
}

func TestTagsOfAnotherMachineAreRefusedInAFile(t *testing.T) {
	for id, want := range map[string]error{"m0": nil, "m9": core.ErrFile} {
		body := bytes.Replace(withTraits(false).body(), []byte("m0"), []byte(id), 1)
		if _, err := core.New("").Load(core.Seal(body), "test", now); !errors.Is(err, want) {
			t.Errorf("the tags of %s before the claim of m0: %v", id, err)
		}
	}
}

func TestANewResultOfACheckChangesNoApp(t *testing.T) {
	c := withTraits(false)
	c.Step(in("iad", machine("m3", "10.0.1.3", traits(`"weight": 2, "result": "HTTP 200", "output": "ok"`))), now)
	if changed := c.Ready(); changed != nil {
		t.Errorf("changed: %v", changed)
	}
}

func TestReleasesAndSharesNeedNoMetadataAndSurviveTheFile(t *testing.T) {
	const want = `m0 "shop:1" 0, m1 "v2" 2.5, m2 "a b" 0, m3 "shop:1" 0, m4 "shop:1" 0, `
	describe := func(c *catalog) (text string) {
		for _, e := range c.app.Candidates {
			if strings.HasPrefix(e.Machine, "m") {
				text += fmt.Sprintf("%s %q %v, ", e.Machine, e.Release, e.MaxShare)
			}
		}
		return text
	}
	withImage := func(m *regionv1.Machine) { m.Image = "shop:1" }
	for _, keepMetadata := range []bool{false, true} {
		c := served()
		c.KeepMetadata = keepMetadata
		for i, text := range []string{
			``, `"release": "v2", "share": 2.5, "weight": 65535`,
			`"release": "a\nb"`, `"share": -5`, `"share": 1e-300`, // of a hostile region
		} {
			c.feed(in("iad", machine(fmt.Sprint("m", i), fmt.Sprint("10.0.1.", i), traits(text), withImage)))
		}
		loaded := &catalog{Core: core.New("")}
		if _, err := loaded.Load(c.Append(nil, "test", now), "test", now); err != nil {
			t.Fatal(err)
		}
		if loaded.feed(); describe(c) != want || describe(loaded) != want {
			t.Errorf("got %s\nand from the file %s\nwant %s", describe(c), describe(loaded), want)
		}
	}
}
