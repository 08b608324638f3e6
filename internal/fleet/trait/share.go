package trait

import "fmt"

// The limits of a share, in percent.
const (
	MinShare  = 0.001
	FullShare = 100 // it limits nothing
)

// AnyInstance is the ShareFor of a share that the next instance of its machine gets.
const AnyInstance = "*"

// CheckShare returns an error unless percent is a valid share.
func CheckShare(percent float64) error {
	if percent >= MinShare && percent <= FullShare {
		return nil
	}
	return fmt.Errorf("share %v: want a percentage from %v to %v; to stop a machine's traffic, drain it", percent, MinShare, FullShare)
}

// MaxShare returns the percentage to which the trait Share limits the machine, or 0 if it has no limit.
func (t Traits) MaxShare() float64 {
	applies := t.ShareFor == "" || t.ShareFor == AnyInstance || t.ShareFor == t.Instance || t.Instance == ""
	if t.Share == nil || *t.Share == FullShare || !applies {
		return 0
	}
	return *t.Share
}

// HasKept reports whether t has a trait that only a node sets: a drain, or a share with ShareFor.
func (t Traits) HasKept() bool { return t.Drained || t.ShareFor != "" }

// DropKept removes the traits that only a node sets.
func (t *Traits) DropKept() {
	t.Drained = false
	if t.ShareFor != "" {
		t.Share = nil
		t.ShareFor = ""
	}
}
