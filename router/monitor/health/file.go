package health

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

// maxKeptAlarms limits the alarms of one region or role in the file.
const maxKeptAlarms = 1000

// file is the roster on disk. It has the alarms too, so that a restart ends none.
type file struct {
	Processes []keptProcess   `json:"processes"`
	Regions   []keptRegion    `json:"regions"`
	Alarms    []alarm.Alarm   `json:"troubles"`
	Failures  []alarm.Failure `json:"failures,omitempty"`
}

type keptProcess struct {
	Role            string      `json:"role"`
	Region          string      `json:"region,omitempty"`
	Name            string      `json:"name"`
	Address         string      `json:"address,omitempty"`
	Gateway         bool        `json:"gateway,omitempty"`
	ShortLived      bool        `json:"short_lived,omitempty"`
	Router          string      `json:"router,omitempty"`
	Home            string      `json:"home,omitempty"`
	Reached         bool        `json:"reached,omitempty"`
	Reach           alarm.Reach `json:"reach,omitempty"`
	CertificateEnds int64       `json:"certificate_ends_unix_ms,omitempty"`
	Joined          bool        `json:"joined,omitempty"`
	Answered        int64       `json:"answered_unix_ms"`
	Seen            int64       `json:"seen_unix_ms,omitempty"`
	Expired         int64       `json:"expired_unix_ms,omitempty"`
	Ending          ending      `json:"ending,omitempty"`
	Left            int64       `json:"left_unix_ms,omitempty"`
	Unstarted       bool        `json:"unstarted,omitempty"`
	Membership
}

type keptRegion struct {
	Name     string `json:"name"`
	Known    bool   `json:"known,omitempty"`
	Listed   bool   `json:"listed,omitempty"`
	Machines uint64 `json:"machines,omitempty"`
	Size     int    `json:"size,omitempty"`
	Answered int64  `json:"answered_unix_ms"`
	Tables   tables `json:"tables,omitzero"`
	Removal  *int64 `json:"removal,omitempty"`
}

// Encode returns the roster for a file. changes differs between two calls only if more has changed
// than times and counts, so that the caller need not write each time.
func (c *Collector) Encode() (data []byte, changes string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var f file
	var stable []string
	for _, p := range c.processes {
		if p.Name == p.Address && p.expected() {
			continue // the configuration or the directory names it again
		}
		kept := keptProcess{
			Role: p.Role, Region: p.Region, Name: p.Name, Address: p.Address, Gateway: p.Gateway, ShortLived: p.ShortLived,
			Router: p.Router, Reached: p.Reached, Reach: p.Reach, CertificateEnds: p.CertificateEnds, Joined: p.Joined, Left: unixMS(p.leftAt),
			Expired: unixMS(p.expiredAt), Ending: p.ending,
			Unstarted: p.Unstarted, Membership: p.Membership, Home: p.Home,
		}
		stable = append(stable, fmt.Sprint(kept, p.expected()))
		kept.Answered, kept.Seen = unixMS(p.answeredAt), unixMS(p.seenAt)
		f.Processes = append(f.Processes, kept)
	}
	slices.SortFunc(f.Processes, func(a, b keptProcess) int {
		return cmp.Or(cmp.Compare(a.Role, b.Role), cmp.Compare(a.Region, b.Region), cmp.Compare(a.Name, b.Name))
	})
	for _, name := range slices.Sorted(maps.Keys(c.regions)) {
		r := c.regions[name]
		f.Regions = append(f.Regions, keptRegion{name, r.Known, r.Listed, r.Machines, r.Size, unixMS(r.answeredAt), r.tables, r.removal})
		if r.removal != nil {
			stable = append(stable, fmt.Sprint(name, " ", *r.removal))
		}
		stable = append(stable, fmt.Sprint(name, r.Known, r.Listed, r.Size, r.tables))
	}
	count := map[string]int{}
	for _, t := range c.alarms {
		if count[t.Role+t.Region]++; count[t.Role+t.Region] <= maxKeptAlarms {
			f.Alarms, stable = append(f.Alarms, t), append(stable, t.ID+string(t.Cause))
		}
	}
	f.Failures = c.warner.Failures()
	for _, failure := range f.Failures {
		stable = append(stable, fmt.Sprint(failure.Key, failure.Release))
	}
	slices.Sort(stable)
	data, _ = json.Marshal(f) // cannot fail: it has only strings and numbers
	return data, fmt.Sprint(stable)
}

// Decode adds the roster of a file. Call it before the first round.
func (c *Collector) Decode(data []byte) error {
	var f file
	if err := json.Unmarshal(data, &f); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, kept := range f.Regions {
		r := c.region(kept.Name)
		r.Known, r.Listed, r.Machines, r.answeredAt = kept.Known, kept.Listed, kept.Machines, orNow(kept.Answered, c.cfg.Now())
		r.Size = kept.Size
		r.tables = kept.Tables
		r.removal = kept.Removal
	}
	for _, kept := range f.Processes {
		p := c.nameSeed(key{kept.Role, kept.Region, kept.Name}, kept.Address)
		p.Address, p.Gateway, p.ShortLived, p.Router = cmp.Or(p.Address, kept.Address), kept.Gateway, kept.ShortLived, kept.Router
		p.Reached, p.Reach, p.CertificateEnds, p.Joined = p.Reached || kept.Reached, kept.Reach, kept.CertificateEnds, kept.Joined
		p.answeredAt, p.seenAt, p.leftAt = orNow(kept.Answered, c.cfg.Now()), fromUnixMS(kept.Seen), fromUnixMS(kept.Left)
		p.expiredAt = fromUnixMS(kept.Expired)
		p.ending = kept.Ending
		p.Unstarted = kept.Unstarted
		p.Home = kept.Home
		p.Membership = kept.Membership
	}
	c.alarms = slices.DeleteFunc(f.Alarms, func(t alarm.Alarm) bool { return len(t.Where) == 0 })
	c.warner.RestoreFailures(f.Failures, c.cfg.Now())
	return nil
}

func orNow(ms int64, now time.Time) time.Time {
	if ms <= 0 {
		return now
	}
	return time.UnixMilli(ms)
}

// DecodeMembers adds the processes of the file members.json, which a data directory may have in place of a roster.
func (c *Collector) DecodeMembers(data []byte) error {
	type member struct {
		Name, GRPC      string
		Gateway         bool
		CertificateEnds int64 `json:"certificate_ends_unix_ms"`
	}
	var old struct {
		Regions map[string]map[string]member // region → node
		Others  map[string]member            // global nodes and routers, by their configured address
	}
	if err := json.Unmarshal(data, &old); err != nil {
		return err
	}
	var f file
	for region, nodes := range old.Regions {
		f.Regions = append(f.Regions, keptRegion{Name: region, Known: true, Listed: true})
		for name, m := range nodes {
			f.Processes = append(f.Processes, keptProcess{Role: alarm.RoleRegion, Region: region, Name: name, Address: m.GRPC, Gateway: m.Gateway, CertificateEnds: m.CertificateEnds})
		}
	}
	for _, seed := range c.cfg.Seeds {
		if m := old.Others[seed.Address]; m.Name != "" {
			f.Processes = append(f.Processes, keptProcess{Role: seed.Role, Name: m.Name, Address: seed.Address, CertificateEnds: m.CertificateEnds})
		}
	}
	data, _ = json.Marshal(f) // cannot fail
	return c.Decode(data)
}
