// The history of an app as events of a timeline, each with a start and an end.
import {severityWord} from './alarms.js';
import {clock, count} from './dom.js';

const slowStart = 120e3; // machines that are starting for longer than this are a problem
const weights = {shortage: 0.6, lasting: 0.3}; // a short list prefers causes to their effects, and both to deploys

export const healthyOfAll = p => `${count(p.healthy)} of ${count(p.all)}`;

// appEvents returns the events in an answer of the router, the oldest first.
export function appEvents(answer) {
  const now = answer.to_unix_ms;
  return [...answer.regions.flatMap(r => shortages(r, now)), ...lastingEvents(answer), ...answer.changes.flatMap(singleEvent)]
    .map(e => ({...e, key: `${e.from} ${e.topic} ${e.region}`}))
    .sort((a, b) => a.from - b.from);
}

// runsOf returns the runs of selected periods that follow each other without a gap.
export function runsOf(periods, selects = () => true) {
  const runs = [];
  for (const p of periods.filter(selects)) {
    if (runs.at(-1)?.at(-1).to_unix_ms !== p.from_unix_ms) runs.push([]);
    runs.at(-1).push(p);
  }
  return runs;
}

// shortages returns an event for each time in which machines of a region failed, or did not get
// past starting. It describes the worst moment.
function shortages({region, periods}, now) {
  const lasts = run => run.at(-1).to_unix_ms - run[0].from_unix_ms >= slowStart;
  const stuck = runsOf(periods, p => !p.failed && 2 * p.healthy < p.all).filter(lasts);
  return [...runsOf(periods, p => p.failed), ...stuck].map(run => {
    const worst = run.reduce((a, b) => b.healthy < a.healthy || b.healthy === a.healthy && length(b) > length(a) ? b : a);
    const reached = run.find(p => p.healthy === worst.healthy);
    const later = reached === run[0] ? '' : `, lowest at ${clock(reached.from_unix_ms)}`;
    const to = run.at(-1).to_unix_ms;
    return {
      type: 'alarm', region, from: Math.min(run[0].from_unix_ms, now), to, severity: worst.healthy ? 'warning' : 'critical',
      end: periods.some(p => p.from_unix_ms === to) ? 'over' : to >= now ? 'open' : 'not recorded',
      text: `${region} fell to ${healthyOfAll(worst)} healthy: ${worst.cause}${later}`, topic: `Unhealthy machines in ${region}`, weight: weights.shortage,
    };
  });
}

const length = p => p.to_unix_ms - p.from_unix_ms;
const sentence = text => text[0].toUpperCase() + text.slice(1);

// The changes that have a beginning and an end. The topic is the same for both.
const lasting = {
  alarm: c => ({topic: c.title, text: `${c.title}. ${c.text}`, severity: c.severity, label: `${severityWord(c.severity)} alarm`, brief: c.title}),
  warning: c => ({...lasting.alarm(c), label: 'warning'}),
  spill: c => ({topic: `Spill out of ${c.region}`, text: `${sentence(c.text)} ${c.region}`, severity: 'notice', label: 'spill'}),
  canary: c => ({topic: `Wait for a canary in ${c.region}`, text: sentence(c.text), severity: 'warning', label: 'canary'}),
  region: c => ({topic: `Region ${c.region} is not covered`, text: `Region ${c.region} ${c.text}`, severity: 'warning', label: 'region'}),
};

function lastingEvents({changes, from_unix_ms: start, to_unix_ms: now}) {
  const events = [];
  const open = new Map();
  const close = (e, to, end) => {
    Object.assign(e, {to, end});
    open.delete(e.topic);
  };
  for (const c of changes) {
    if (c.what === 'router') { // it forgets these two when it restarts, so no end follows
      for (const e of open.values()) if (e.label === 'spill' || e.label === 'region') close(e, c.since_unix_ms, 'not recorded');
    }
    const e = lasting[c.what]?.(c);
    if (!e) continue;
    if (!open.has(e.topic)) {
      const from = c.since_unix_ms ?? (c.good ? start : c.at_unix_ms);
      events.push({...e, type: 'alarm', weight: weights.lasting, region: c.region, from, to: now, end: 'open', text: c.good ? e.topic : e.text});
      open.set(e.topic, events.at(-1));
    }
    if (c.good) close(open.get(e.topic), c.at_unix_ms, 'over');
  }
  return events;
}

function singleEvent(c) {
  const at = {type: 'action', region: c.region, from: c.at_unix_ms, to: c.at_unix_ms};
  if (c.what === 'deploy') return {...at, label: 'deploy', topic: 'Deploy', text: `${c.image} in ${c.region}`};
  if (c.what === 'app') return {...at, label: 'region', topic: `${sentence(c.text)} a region`, text: `${sentence(c.text)} ${c.region}`};
  if (c.what !== 'router') return [];
  return {...at, type: 'gap', from: c.since_unix_ms, topic: 'This router was down', text: 'This router was down, and recorded no alarms, spills or waits'};
}
