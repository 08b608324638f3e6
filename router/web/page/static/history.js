// The router's history, as events with a start and an end, and as points of the curves.
import {get} from './api.js';
import {fleet, sum} from './fleet.js';

const hour = 3600e3;
const shortest = 60e3; // of the time axis
const reloadEvery = 30e3;

export class History {
  // The kinds of changes that become events.
  static kinds = ['alarm', 'action', 'router'];

  hours = 24;
  #loaded = null; // the last answers of the router
  #error = '';
  #requests = 0;
  #timer = 0;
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

  // reloadSoon combines the calls of a burst of changes.
  reloadSoon() { this.#loadAfter(200); }

  #loadAfter(ms) {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#signal.aborted || (document.hidden ? this.#loadAfter(1000) : this.#load()), ms);
  }

  async #load() {
    const request = ++this.#requests, hours = this.hours;
    this.#loadAfter(reloadEvery);
    try {
      const from = (fleet.head?.at_unix_ms ?? Date.now()) - hours * hour;
      const [curves, list] = await Promise.all([
        get(`api/v1/history?hours=${hours}`, this.#signal), get(`api/v1/changes?from=${from}&what=${History.kinds}`, this.#signal)]);
      if (request !== this.#requests) return;
      this.#loaded = {
        hours, points: curves.points, step: curves.step_ms, changes: list.changes, pointsFrom: curves.kept_from_unix_ms,
        changesFrom: list.cut ? list.changes[0].at_unix_ms : list.kept_from_unix_ms,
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
    const {hours = this.hours, points = [], step = 0, changes = [], changesFrom = to, pointsFrom = 0} = this.#loaded ?? {};
    const earliest = to - hours * hour, from = Math.max(earliest, Math.min(changesFrom, pointsFrom, to - shortest));
    return {
      from, to, hours, step, knownFrom: changesFrom, short: from > earliest, loaded: Boolean(this.#loaded), error: this.#error,
      points: [...points.filter(p => p.at_unix_ms >= from && p.at_unix_ms < to), currentPoint()],
      events: [...changes.flatMap(eventOf), ...fleet.alarms.map(t => openEvent(t, to))].filter(e => e.to >= from).sort((a, b) => a.from - b.from),
    };
  }
}

// eventOf returns the event of a change, if it has one. The start of a trouble has none: a
// trouble is either still open, or has a change that ends it.
function eventOf(c) {
  const event = {key: `change ${c.number}`, from: c.since_unix_ms || c.at_unix_ms, to: c.at_unix_ms};
  switch (c.what) {
    case 'alarm': return c.good ? {...event, type: 'trouble', severity: c.severity, text: c.title} : [];
    case 'action': return {...event, from: c.at_unix_ms, type: 'action', who: c.who, verb: c.verb, text: c.text};
    case 'router': return c.since_unix_ms ? {...event, type: 'gap'} : [];
  }
  return [];
}

const openEvent = (t, now) => ({key: t.id, type: 'trouble', open: true, from: t.since_unix_ms || now, to: now, severity: t.severity, text: t.title});

function currentPoint() {
  const covered = [...fleet.regions.values()].filter(r => r.covered);
  return {
    at_unix_ms: fleet.head.at_unix_ms, machines: sum(covered, 'machines'),
    updates_per_second: covered.some(r => r.updates_per_second >= 0) ? sum(covered, 'updates_per_second') : -1,
    propagation_p99_ms: Math.max(-1, ...covered.map(r => r.propagation_p99_ms)),
  };
}
