package directorycopy

import (
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/router/directory"
)

// Tests fill a copy without a global node.

func (c *Copy) Merge(e directory.Entry) bool { return c.merge(e) }

func (c *Copy) SetAnswered(source string, asked instant.Instant) { c.setAnswered(source, asked) }
