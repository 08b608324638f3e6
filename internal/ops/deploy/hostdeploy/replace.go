package hostdeploy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/ops/deploy/compose"
)

// replacement replaces the containers of one service.
type replacement struct {
	*deployer
	note     compose.Note
	preStop  []compose.Hook
	old, new compose.Containers
	stopped  compose.Containers // before the replacement began

	draining  bool      // the old containers may have lost their traffic
	drainEnds time.Time // until when the containers that stop may finish their requests
}

func (r *replacement) say(format string, args ...any) {
	r.deployer.say(r.note.Service, format, args...)
}

// release makes the new containers.
type release struct {
	copies        int
	create, start func(ctx context.Context) error
}

// newReplacement finds the old containers.
func (d *deployer) newReplacement(ctx context.Context, service string, preStop []compose.Hook) (*replacement, error) {
	r := &replacement{deployer: d, note: compose.Note{Service: service}, preStop: preStop}
	all, err := d.project.Containers(ctx, service)
	if err != nil {
		return nil, err
	}
	r.old, r.stopped = all.Running()
	r.note.Old = r.old.IDs()
	kept, err := d.project.KeptReleases(ctx)
	if err != nil {
		return nil, err
	}
	for _, k := range kept {
		if k.Service == service {
			r.note.Kept = k.Name
		}
	}
	states, err := d.node.machines(ctx)
	if err != nil {
		return nil, err
	}
	r.note.Drained = slices.DeleteFunc(r.old.Names(), func(name string) bool { return !states[name].drained })
	return r, nil
}

func (d *deployer) replaceFromProject(ctx context.Context, s compose.Service) error {
	r, err := d.newReplacement(ctx, s.Name, s.PreStop)
	if err != nil {
		return err
	}
	copies := s.Copies(cmp.Or(len(r.old), len(r.stopped)))
	total := len(r.old) + copies
	err = r.replace(ctx, release{
		copies: copies,
		create: func(ctx context.Context) error { return d.project.Create(ctx, s.Name, total) },
		start:  func(ctx context.Context) error { return d.project.StartCreated(ctx, s.Name, total) },
	})
	if err != nil && slices.ContainsFunc(d.project.InOrder([]string{s.Name}), func(s compose.Service) bool { return d.project.IsOneShot(s.Name) }) {
		r.say(undoesNoMigration)
	}
	return err
}

const undoesNoMigration = "going back undoes no migration"

func (d *deployer) replaceFromKept(ctx context.Context, k compose.Kept) error {
	kept, err := d.project.ReadKept(ctx, k)
	if err != nil {
		return err
	}
	r, err := d.newReplacement(ctx, k.Service, kept.PreStop)
	if err != nil {
		return err
	}
	if _, others := r.old.Split(kept.IsOf); len(r.old) > 0 && len(others) == 0 {
		r.say("already runs the kept release")
		return nil
	}
	r.say("returning to %s as it ran until %s; %s", kept.Image(), k.Run.UTC().Format("2006-01-02 15:04 MST"), undoesNoMigration)
	start := func(ctx context.Context) error {
		for _, c := range r.new {
			if err := d.project.Start(ctx, c); err != nil {
				return err
			}
			if err := d.project.RunHooks(ctx, c, kept.PostStart); err != nil { // they may be meant for the later release
				r.say("warning: a post_start hook has failed in %s: %v", c.Name, err)
			}
		}
		return nil
	}
	create := func(ctx context.Context) error { return d.project.Recreate(ctx, k, kept, r.old) }
	return r.replace(ctx, release{copies: kept.Copies, create: create, start: start})
}

// replace leaves either the new containers or the old ones, unless its error says otherwise.
func (r *replacement) replace(ctx context.Context, next release) error {
	if err := r.project.Remove(ctx, r.stopped); err != nil { // Compose would start them again
		return err
	}
	if err := r.project.WriteNote(ctx, r.note); err != nil {
		return err
	}
	err := r.create(ctx, next)
	if err == nil {
		err = r.shiftTraffic(ctx, next)
	}
	ctx = context.WithoutCancel(ctx)
	if err != nil {
		return r.goBack(ctx, err)
	}
	r.note.Stage = compose.Committed
	if err := r.project.WriteNote(ctx, r.note); err != nil {
		return unfinished(err)
	}
	r.markChanged()
	if err := r.end(ctx, r.old); err != nil {
		return err
	}
	r.say("deployed as %v", r.new)
	return nil
}

// markChanged adds the service to the result, unless it runs the same release as before.
func (r *replacement) markChanged() {
	isSame := len(r.new) > 0 && len(r.old) > 0 && r.old[0].SameRelease(r.new[0])
	if !isSame && !slices.Contains(r.result.Changed, r.note.Service) {
		r.result.Changed = append(r.result.Changed, r.note.Service)
	}
}

// create creates the new containers, and keeps the old release.
func (r *replacement) create(ctx context.Context, next release) error {
	if err := next.create(ctx); err != nil {
		return err
	}
	all, err := r.project.Containers(ctx, r.note.Service)
	if err != nil {
		return err
	}
	if _, r.new = all.Among(r.note.Old); len(r.new) != next.copies || len(r.new) == 0 {
		return fmt.Errorf("%d containers were created instead of %d", len(r.new), next.copies)
	}
	_, earlier := r.old.Split(r.new[0].SameRelease)
	if r.Rollback || len(earlier) == 0 {
		return nil
	}
	k := r.project.NewKept(r.note.Service, r.begun)
	r.note.Kept = k.Name
	r.note.Stage = compose.Prepared
	if err := r.project.Keep(ctx, k, earlier[0], len(r.old)); err != nil { // a lost image must not stop a fix
		r.say("warning: --rollback cannot return to the release that runs now: %v", err)
		r.note.Kept = ""
	}
	return r.project.WriteNote(ctx, r.note)
}

// end removes one side's containers, which have no traffic, and all that only served to return to them.
func (r *replacement) end(ctx context.Context, losers compose.Containers) error {
	if err := r.stop(ctx, losers); err != nil {
		return unfinished(err)
	}
	if err := r.project.Remove(ctx, losers); err != nil {
		return unfinished(err)
	}
	if err := r.project.Discard(ctx, r.note.Service, r.note.Kept); err != nil {
		return unfinished(err)
	}
	return unfinished(r.project.DropNote(ctx, r.note.Service))
}

// unfinished describes an error after which the note stays.
func unfinished(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w\nOld and new containers may both remain: run this command again", err)
}
