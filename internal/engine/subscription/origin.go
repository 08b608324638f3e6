package subscription

import "strconv"

// numbering gives equal rows different identities. It counts the rows that have each identity.
type numbering map[string]int

// add returns the identity for one more such row.
func (n numbering) add(identity string) string {
	n[identity]++
	return numbered(identity, n[identity]-1)
}

// remove returns the identity of the last such row, and counts one less.
func (n numbering) remove(identity string) string {
	last := n[identity] - 1
	n[identity] = last
	if last == 0 {
		delete(n, identity)
	}
	return numbered(identity, last)
}

func numbered(identity string, n int) string {
	if n == 0 {
		return identity
	}
	return identity + "#" + strconv.Itoa(n)
}

// origins finds the rows of a result that come from a given row of a relation. It is not in the journal:
// each run of the whole query builds it anew. Only the evaluator of its watch uses it.
type origins struct {
	numbering numbering
	byKey     []map[string][]*origin // for each relation
	bytes     int                    // estimated size in memory
}

// origin says from which rows a row of the result comes.
type origin struct {
	identity string // without its number
	keys     []originKey
}

// originKey is the key of one relation's row.
type originKey struct {
	key string // see identityOf; empty for a function, and for the NULLs of a left join
	at  int    // index of the origin in the key's list
}

func newOrigins(relations int) *origins {
	o := &origins{numbering: numbering{}, byKey: make([]map[string][]*origin, relations)}
	for i := range o.byKey {
		o.byKey[i] = map[string][]*origin{}
	}
	return o
}

// size estimates the memory of the origins in bytes. o may be nil.
func (o *origins) size() int {
	if o == nil {
		return 0
	}
	return o.bytes
}

// add adds a row, and returns its numbered identity.
func (o *origins) add(identity string, keys []originKey) string {
	row := &origin{identity, keys}
	for i, k := range keys {
		if k.key != "" {
			list := o.byKey[i][k.key]
			keys[i].at = len(list)
			o.byKey[i][k.key] = append(list, row)
		}
	}
	o.bytes += row.size()
	return o.numbering.add(identity)
}

// removeAll removes the rows that come from the row of a relation with a key. It adds their numbered
// identities to removed.
func (o *origins) removeAll(relation int, key string, removed map[string]bool) {
	for len(o.byKey[relation][key]) > 0 {
		row := o.byKey[relation][key][0]
		for i, k := range row.keys {
			if k.key != "" {
				o.unlist(i, k)
			}
		}
		o.bytes -= row.size()
		removed[o.numbering.remove(row.identity)] = true
	}
}

// unlist removes an entry from the list of its key. The last entry takes its place.
func (o *origins) unlist(relation int, k originKey) {
	list := o.byKey[relation][k.key]
	last := len(list) - 1
	if last == 0 {
		delete(o.byKey[relation], k.key)
		return
	}
	list[k.at] = list[last]
	list[k.at].keys[relation].at = k.at
	list[last] = nil
	o.byKey[relation][k.key] = list[:last]
}

// size estimates the memory of an origin in bytes. It shares its identity with the row.
func (row *origin) size() int {
	n := 96
	for _, k := range row.keys {
		n += 96 + len(k.key)
	}
	return n
}
