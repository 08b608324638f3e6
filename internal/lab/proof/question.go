package proof

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// question asks for an answer, which should have every write and machine older than maxAge.
type question func(ctx context.Context, maxAge time.Duration) answer

// answer is the outcome of a question.
type answer struct {
	request  string // names the question
	complete bool   // it was marked complete
	lacks    bool   // it lacks something that it should have
	content  any    // for the message of a failure
	err      error  // why the request failed; nil if it did not
}

func (a answer) String() string {
	if a.err != nil {
		return fmt.Sprintf("%s: %v", a.request, a.err)
	}
	return fmt.Sprintf("%s: %+v", a.request, a.content)
}

// questions returns a query at the router, a lookup there, and a lookup in a catalog.
func (s *stage) questions(edge *catalog.Client) []question {
	router := s.Plan().Of(devfleet.Router)[0]
	return []question{
		func(ctx context.Context, maxAge time.Duration) answer {
			a, err := s.audit.AtRouter(ctx, router, s.Plan().Spec.Regions)
			lacks := max(a.Regions[near].Age, a.Regions[far].Age) > maxAge
			return answer{"a query at the router", a.Complete, lacks, a, err}
		},
		func(ctx context.Context, maxAge time.Duration) answer {
			app := fleet.App(farApp)
			if s.Hosts.Judge(lateApp, nil, time.Now()).Age > maxAge { // it has run for that long
				app = lateApp
			}
			found, err := s.Lookup(ctx, router, app)
			lacks := !slices.Contains(found.Regions, far)
			return answer{"a lookup of " + string(app) + " at the router", found.Complete, lacks, found, err}
		},
		func(_ context.Context, maxAge time.Duration) answer {
			view, lag := s.lookup(edge, farApp)
			lacks := len(view.Endpoints) == 0 || lag.Age > maxAge
			return answer{"a lookup in the catalog", view.Complete, lacks, []any{lag, view}, nil}
		},
	}
}
