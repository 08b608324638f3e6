package watch

import "testing"

func TestAnInterestGetsOneExtraTurnInARound(t *testing.T) {
	in := &interest{}
	s := &session{Server: &Server{Hub: &Hub{}}, inbox: newInbox(), pending: []*interest{{}, in}}
	sub := &Subscription{owner: in}
	s.inbox.addUrgent(sub)
	next := s.urgentRound()
	if next() != in {
		t.Fatal("it has got no extra turn")
	}
	s.inbox.addUrgent(sub)
	if next() != nil || s.urgentRound()() != in {
		t.Error("its second extra turn is not in the next round")
	}
}
