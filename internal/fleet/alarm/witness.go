package alarm

// witnesses sums up the processes of one cluster that answer.
type witnesses struct {
	settled         int    // how many have not just started
	gateway         bool   // one is a gateway that the observer reaches
	address, socket string // of one that the observer has asked itself; empty for none
}

// with returns the sum with one more process.
func (w witnesses) with(p Process) witnesses {
	if !p.Answers || p.knowsItIsRevoked() {
		return w
	}
	if !hasJustStarted(p) {
		w.settled++
	}
	w.gateway = w.gateway || p.Gateway && !p.Reach.Failed()
	switch {
	case p.Reach != Answered:
	case p.Socket:
		w.socket = p.Address
	case w.address == "":
		w.address = p.Address
	}
	return w
}
