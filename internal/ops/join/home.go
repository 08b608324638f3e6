package join

import (
	"context"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func homeOf(f config.File) string {
	if edge, ok := f.(*config.Edge); ok {
		return edge.Home
	}
	return ""
}

// checkSameHome returns an error if the token has a home that the file lacks, and addHome may not add.
func (cfg Config) checkSameHome(f config.File) error {
	want := cfg.Token.Home
	has := homeOf(f)
	path := cfg.Layout.ConfigFile(config.RoleEdge)
	switch {
	case want == "" || want == has:
	case has != "":
		return exit.Usagef("the token is for the home %s, but %s says %s: use a token for that home, "+
			"or change the file and restart the process", want, path, has)
	case !cfg.Layout.OriginOf(config.RoleEdge).Drafted:
		return exit.Usagef("the token is for the home %s, but join does not change a file that you wrote: "+
			"add home = %[1]q at the top of %s, and restart the process", want, path)
	}
	return nil
}

// addHome gives the token's home to an edge that has joined without one.
func (cfg Config) addHome(ctx context.Context, e *Enrolled) error {
	if cfg.Token.Home == "" || homeOf(e.File) != "" {
		return nil
	}
	text, f, err := cfg.Layout.AddHome(cfg.Token.Home)
	if err != nil {
		return err
	}
	cfg.Note("the home of this edge is now " + cfg.Token.Home)
	e.File = f
	e.Changed = true
	return cfg.whileStopped(ctx, func() error { return cfg.Layout.Write(config.RoleEdge, text) })
}
