package health

import (
	"context"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/release"
	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const (
	// reportEvery is the least time between two reports to a region in which all is well.
	reportEvery = 10 * time.Second
	// maxCutOff limits the reports to cut-off nodes of one region. Each node passes its report on.
	maxCutOff = 8
)

// Report tells a region node and its peers which hosts the router reaches.
type Report struct {
	To      Target
	Request *regionv1.ReportContactRequest
}

// Reports returns what the router has to tell the regions. Call it after Judge. The timeouts of a starved
// router prove nothing, so its reports let no silence count.
func (c *Collector) Reports(starved bool) (out []Report) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.cfg.Now()
	for _, r := range c.regions {
		reports := r.reports(now)
		if len(reports) == 1 && r.this.view.GetFit() && now.Sub(r.reportedAt) < reportEvery {
			continue
		}
		r.reportedAt = now
		for _, report := range reports {
			report.Request.RoutersProtocol = uint32(release.Newest)
			report.Request.Replaced = new(report.Request.GetReplaced() && !starved)
			if starved {
				report.Request.CutOff = true
				report.Request.Last = false
			}
			out = append(out, report)
		}
	}
	return out
}

// reports returns a report for the main part of a region, and for some nodes that are cut off from it.
func (r *Region) reports(now time.Time) (out []Report) {
	main := r.nodes[r.this.view.GetNode()]
	if main == nil {
		return nil
	}
	states := statesOf(r.this.view)
	answering := slices.DeleteFunc(r.sortedNodes(), func(p *Process) bool { return !p.Answers })
	cutOff := slices.DeleteFunc(slices.Clone(answering), func(p *Process) bool {
		return states[p.Name] == alarm.Alive || states[p.Name] == alarm.Suspected
	})
	last, replaced := r.judgeWait(main, now)
	out = append(out, reportTo(main, &regionv1.ReportContactRequest{Reached: shortLivedNames(cutOff), Last: last, Replaced: &replaced}))
	for _, p := range cutOff {
		if p.Reach == alarm.Answered && len(out) <= maxCutOff {
			out = append(out, reportTo(p, &regionv1.ReportContactRequest{Reached: shortLivedNames(answering), CutOff: true}))
		}
	}
	return out
}

func reportTo(p *Process, request *regionv1.ReportContactRequest) Report {
	return Report{Target{Role: p.Role, Region: p.Region, Name: p.Name, Address: p.Address}, request}
}

func shortLivedNames(all []*Process) (names []string) {
	for _, p := range all {
		if fleet.IsShortLived(p.Name) {
			names = append(names, p.Name)
		}
	}
	return names
}

// judgeWait returns the fields last and replaced of a report to a node. Last means that it waits for peers
// in vain, because all others have expired, have left, or are new too. The global nodes must miss the
// region too: otherwise only this router and this node are cut off from it.
func (r *Region) judgeWait(node *Process, now time.Time) (last, replaced bool) {
	switch {
	case node.Report.Ready || !node.Joined || r.Reports != alarm.ReportsMissing:
		return false, false
	case node.Report.Newcomer:
		return r.judgeEarlierHosts(now)
	}
	return !slices.ContainsFunc(r.sortedNodes(), func(p *Process) bool { return p != node && p.mayHaveData(now) }), false
}

// judgeEarlierHosts is judgeWait for a newcomer. Its machines get traffic while it waits, and once it is
// ready, proxies drop those of the earlier hosts. So silence alone ends the wait only after a day, when their
// rows would have been evicted. Half as many newcomers replace them, because half of a region causes no spill.
func (r *Region) judgeEarlierHosts(now time.Time) (last, replaced bool) {
	last = true
	allExpired := true
	newcomers := 0
	for _, p := range r.sortedNodes() {
		switch {
		case p.Answers && p.Report.Newcomer:
			newcomers++
		case p.Unstarted || p.WaitsForRows():
		case p.Answers || !fleet.IsShortLived(p.Name):
			return false, false
		default:
			hasEnded := p.ending != vanished || now.Sub(p.expiredAt) >= timescale.Of(alarm.EvictAfter)
			last = last && hasEnded && !p.mayHaveData(now)
			allExpired = allExpired && p.Peers == alarm.Expired
		}
	}
	return last, allExpired || r.Size > 0 && 2*newcomers >= r.Size
}

// Send delivers a report, unless another process has the node's address.
func (d Dialer) Send(ctx context.Context, report Report) error {
	ctx, cancel := context.WithTimeout(ctx, d.Timeout)
	defer cancel()
	var a Answer
	conn, err := d.connect(ctx, report.To, &a)
	if err != nil {
		return err
	}
	defer conn.Close()
	if a.From.Region != report.To.Region || a.From.Name != report.To.Name {
		return nil
	}
	client, err := rpc.Over(conn)
	if err != nil {
		return err
	}
	defer client.Close()
	_, err = regionv1.NewRegionServiceClient(client).ReportContact(ctx, report.Request)
	return err
}
