package endpoint

import (
	"encoding/binary"
	"slices"
)

// HostIndex finds the machines of a host without reading those of other hosts. An app with thousands of
// previews has as many pools, so reading all machines for each would take seconds. Not safe for
// concurrent use.
type HostIndex struct {
	candidates []Endpoint
	home       int // number of candidates in the home

	// Set by build, once some host leaves a machine out. Each int is an index of groups.
	groups     [][]int // positions of the candidates that have the same labels and region
	unlabelled []int
	naming     map[string][]int // by host name or wildcard
	abroad     map[string][]int // those with labels, by region
}

// NewHostIndex returns the index of candidates that come from Place.Arrange.
func NewHostIndex(candidates []Endpoint) *HostIndex {
	return &HostIndex{candidates: candidates, home: len(HomeOf(candidates))}
}

// IsOf reports whether the index was made of this very slice. A nil index is of none.
func (x *HostIndex) IsOf(candidates []Endpoint) bool {
	return x != nil && len(x.candidates) == len(candidates) && (len(candidates) == 0 || &x.candidates[0] == &candidates[0])
}

// Select is like the function Select. The machines must also serve some further hosts, which
// need a selector with a Host.
func (x *HostIndex) Select(s Selector, locality string, hosts ...string) []Target {
	narrows := func(host string) bool { return leavesOut(x.considered(s), s, host) }
	if !narrows(s.Host) && !slices.ContainsFunc(hosts, narrows) {
		return Select(x.candidates, s, locality)
	}
	groups, _ := x.serving(s, hosts)
	return Select(x.machinesOf(groups), s, locality)
}

// Key returns a text that is equal for two selectors that differ only in their Host if they have the same
// pool. It is empty if that is the pool of all hosts. Other regions cannot change it while the home is healthy.
func (x *HostIndex) Key(s Selector) string {
	if !leavesOut(x.considered(s), s, s.Host) {
		return ""
	}
	groups, staysHome := x.serving(s, nil)
	if staysHome && !leavesOut(x.candidates[:x.home], s, s.Host) {
		return ""
	}
	return keyOf(groups)
}

func keyOf(groups []int) string {
	key := []byte{'+'}
	for _, group := range groups {
		key = binary.AppendUvarint(key, uint64(group))
	}
	return string(key)
}

// Serving returns the machines that serve a host, or all for an empty host. Unlike Select and Key, it and
// ServingKey also work for sleeping machines, which are in another order.
func (x *HostIndex) Serving(host string) []Endpoint {
	if host == "" || len(x.candidates) == 0 {
		return x.candidates
	}
	return x.machinesOf(x.withBackups(host))
}

// ServingKey returns a text that is equal for two hosts that the same machines serve. It is empty if all do.
func (x *HostIndex) ServingKey(host string) string {
	if groups := x.withBackups(host); len(groups) < len(x.groups) {
		return keyOf(groups)
	}
	return ""
}

// Abroad is like the function Abroad, for the machines that serve a host.
func (x *HostIndex) Abroad(host string) int {
	offered, _ := Offered(x.machinesOf(x.withBackups(host)))
	return Abroad(offered)
}

func (x *HostIndex) considered(s Selector) []Endpoint {
	if s.Abroad {
		return x.candidates[x.home:]
	}
	return x.candidates
}

// leavesOut reports whether only a host keeps some machine out of a selector's pool.
func leavesOut(machines []Endpoint, s Selector, host string) bool {
	s.Host = ""
	var serving *HostNames // most machines have the labels of the one before
	for i := range machines {
		e := &machines[i]
		if e.HostNames == serving || ServesHost(e, host) {
			serving = e.HostNames
		} else if _, selected := s.Of(e); selected {
			return true
		}
	}
	return false
}

// serving returns the groups that serve the selector's Host, which must be set, and some further hosts. If
// those in the home are healthy, it returns no others.
func (x *HostIndex) serving(s Selector, hosts []string) (groups []int, staysHome bool) {
	isLeftOut := func(group int) bool {
		e := x.first(group)
		return s.Abroad && AtHome(e) || slices.ContainsFunc(hosts, func(host string) bool { return !ServesHost(e, host) })
	}
	ofHome := slices.DeleteFunc(x.own(s.Host), func(group int) bool { return !AtHome(x.first(group)) || isLeftOut(group) })
	targets, _ := appendTargets(nil, x.machinesOf(ofHome), s, &socketSet{})
	if home := regionOf(targets); len(targets) > 0 && home.isHealthyHome() {
		return ofHome, true
	}
	return slices.DeleteFunc(x.withBackups(s.Host), isLeftOut), false
}

// own returns the sorted groups that name a host, or have no labels.
func (x *HostIndex) own(host string) []int {
	x.build()
	groups := slices.Concat(x.unlabelled, x.naming[host], x.naming[wildcardOf(host)])
	slices.Sort(groups)
	return slices.Compact(groups)
}

// withBackups returns all groups that serve a host, sorted.
func (x *HostIndex) withBackups(host string) []int {
	groups := x.own(host)
	for _, ofRegion := range x.abroad { // in any order
		if backsUp(x.first(ofRegion[0]), host) {
			groups = append(groups, ofRegion...)
		}
	}
	slices.Sort(groups)
	return groups
}

func (x *HostIndex) first(group int) *Endpoint { return &x.candidates[x.groups[group][0]] }

// machinesOf returns copies of the machines of some groups, in the order of the candidates.
func (x *HostIndex) machinesOf(groups []int) []Endpoint {
	var positions []int
	for _, group := range groups {
		positions = append(positions, x.groups[group]...)
	}
	slices.Sort(positions)
	machines := make([]Endpoint, len(positions))
	for i, position := range positions {
		machines[i] = x.candidates[position]
	}
	return machines
}

func (x *HostIndex) build() {
	if x.naming != nil {
		return
	}
	x.naming = map[string][]int{}
	x.abroad = map[string][]int{}
	type kind struct {
		names  *HostNames
		region string
	}
	groups := map[kind]int{}
	for i := range x.candidates {
		e := &x.candidates[i]
		group, known := groups[kind{e.HostNames, e.Region}]
		if !known {
			group = x.addGroup(e)
			groups[kind{e.HostNames, e.Region}] = group
		}
		x.groups[group] = append(x.groups[group], i)
	}
}

// addGroup adds an empty group for the machines that are like e.
func (x *HostIndex) addGroup(e *Endpoint) (group int) {
	group = len(x.groups)
	x.groups = append(x.groups, nil)
	if e.HostNames == nil {
		x.unlabelled = append(x.unlabelled, group)
		return group
	}
	for _, host := range e.HostNames.Own {
		x.naming[host] = append(x.naming[host], group)
	}
	if !AtHome(e) {
		x.abroad[e.Region] = append(x.abroad[e.Region], group)
	}
	return group
}
