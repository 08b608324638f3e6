// The router's history, as events with a start and an end, and as points of the curves.
import {get} from './api.js';
import {fleet, sum} from './fleet.js';

const hour = 3600e3;
const shortest = 60e3; // of the time axis
const reloadEvery = 30e3;
const mostChanges = 10000; // that the router gives at once

export class History {
  // The kinds of changes that become events.
  static kinds = ['alarm', 'warning', 'action', 'router'];

  hours = 24;
  #loaded = null; // the last answers of the router
  #error = '';
  #requests = 0;
  #timer = 0;
  #due = false; // a change waits for the next load
  #signal;
  #changed;

  // The history reloads itself until signal ends it, and calls changed after each attempt.
  constructor(signal, changed) {
    this.#signal = signal;
    this.#changed = changed;
    this.#load();
  }

  choose(hours) {
    this.hours = hours;
    this.#load();
  }

  // reloadSoon combines the calls of a burst of changes. A long history waits longer, as it costs more.
  reloadSoon() {
    if (!this.#due) this.#loadAfter(500 + (this.#loaded?.changes.length ?? 0));
    this.#due = true;
  }

  #loadAfter(ms) {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#signal.aborted || (document.hidden ? this.#loadAfter(1000) : this.#load()), ms);
  }

  async #load() {
    const request = ++this.#requests, hours = this.hours;
    this.#due = false;
    this.#loadAfter(reloadEvery);
    try {
      const now = fleet.head?.at_unix_ms ?? Date.now();
      const list = await get(`api/v1/changes?from=${now - hours * hour}&what=${History.kinds}&limit=${mostChanges}`, this.#signal);
      const kept = Math.max(1, Math.ceil((now - list.kept_from_unix_ms) / hour)); // fewer hours have finer points
      const curves = await get(`api/v1/history?hours=${Math.min(hours, kept)}`, this.#signal);
      if (request < this.#loaded?.request) return;
      this.#loaded = {
        request, hours, points: curves.points, step: curves.step_ms, changes: list.changes, keptFrom: list.kept_from_unix_ms,
        completeFrom: Math.max(list.kept_from_unix_ms, list.cut ? list.changes[0].at_unix_ms : 0, list.dropped_until_unix_ms ?? 0),
      };
      this.#error = '';
    } catch (err) {
      this.#error = err.message;
    }
    this.#changed();
  }

  // view returns the time from..to with its points and events, the oldest first. A history
  // that is shorter than the chosen hours fills the whole axis.
  view() {
    const to = fleet.head.at_unix_ms;
    const {hours = this.hours, points = [], step = 0, changes = [], keptFrom = 0, completeFrom = to} = this.#loaded ?? {};
    const actions = changes.filter(c => c.what === 'action').map(c => c.at_unix_ms); // some may be older than this router
    const earliest = to - hours * hour, from = Math.max(earliest, Math.min(keptFrom, to - shortest, ...actions));
    return {
      from, to, hours, step, completeFrom, incomplete: completeFrom > Math.max(from, keptFrom), short: from > earliest,
      loaded: Boolean(this.#loaded), error: this.#error,
      points: [...points.filter(p => p.at_unix_ms >= from && p.at_unix_ms < to), currentPoint(points.at(-1))],
      events: [...changes.flatMap(eventOf), ...alarmEvents(changes, to)].filter(e => e.to >= from).sort((a, b) => a.from - b.from),
    };
  }
}

// eventOf returns the event of an action, or of the gap before a router's start.
function eventOf(c) {
  if (c.what === 'action') return {key: `change ${c.number}`, type: 'action', from: c.at_unix_ms, to: c.at_unix_ms, text: `${c.who} ${c.text}`, topic: `${c.verb} by ${c.who}`};
  return c.what === 'router' && c.since_unix_ms ? {key: `change ${c.number}`, type: 'gap', from: c.since_unix_ms, to: c.at_unix_ms, text: 'This router was down'} : [];
}

// alarmEvents returns an event for each warning, and for each time that an alarm had one severity. Its end is
// "open", "over", or the next severity. The fleet has the alarms whose start is not among the changes.
function alarmEvents(changes, now) {
  const events = [], open = new Map();
  const begin = (t, from) => {
    const label = t.what === 'warning' ? 'warning' : undefined;
    events.push({key: `${t.id} ${from} ${t.severity}`, type: 'alarm', from, to: now, end: 'open', severity: t.severity, label, text: t.title, topic: t.title?.split(':')[0]});
    open.set(t.id, events.at(-1));
  };
  for (const c of changes.filter(c => c.what === 'alarm' || c.what === 'warning')) {
    const before = open.get(c.id);
    if (!before) begin(c, c.since_unix_ms);
    else if (before.severity === c.severity) before.text = c.title;
    else {
      Object.assign(before, {to: c.at_unix_ms, end: c.severity});
      begin(c, c.at_unix_ms);
    }
    if (c.good) {
      Object.assign(open.get(c.id), {to: c.at_unix_ms, end: 'over'});
      open.delete(c.id);
    }
  }
  for (const t of fleet.alarms) if (!open.has(t.id)) begin(t, t.since_unix_ms || now);
  for (const t of fleet.head.warnings ?? []) if (!open.has(t.id)) begin({...t, what: 'warning'}, t.since_unix_ms || now);
  return events;
}

// currentPoint returns the figures of now. While a region is missing, the machines are those of the
// last recorded point, in which the router keeps that region's last count.
function currentPoint(recorded) {
  const regions = [...fleet.regions.values()], covered = regions.filter(r => r.covered && r.gateway);
  const scaledToZero = r => r.nodes_expired > 0 && r.nodes_up + r.nodes_suspected + r.nodes_down === 0;
  const missing = regions.filter(r => !covered.includes(r) && r.apps > 0 && !scaledToZero(r)).length;
  return {
    at_unix_ms: fleet.head.at_unix_ms, missing_regions: missing, machines: missing ? recorded?.machines ?? -1 : sum(covered, 'machines'),
    updates_per_second: covered.some(r => r.updates_per_second >= 0) ? sum(covered, 'updates_per_second') : -1,
    propagation_p99_ms: Math.max(-1, ...covered.map(r => r.propagation_p99_ms)),
  };
}
