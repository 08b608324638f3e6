package network

// Addresses returns a list of host:port that may change while a process runs, and a channel that is
// closed at its next change. The caller must not change the slice. Safe for concurrent use.
type Addresses func() (list []string, changed <-chan struct{})

// Or returns a, or a list that never changes if a is nil.
func (a Addresses) Or(fixed []string) Addresses {
	if a != nil {
		return a
	}
	return func() ([]string, <-chan struct{}) { return fixed, nil }
}
