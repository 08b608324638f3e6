// The timeline: alarms and operators' actions above the curves, on one axis, and the same as a
// list. A pointer, a finger or the arrow keys put a cursor on it, and the figures are of that time.
import {clock, count, duration, h, minute, moment, name, rate, slowMS, span} from './dom.js';
import {backdrop, curve, eventRows, ribbon, scale, ticks, xOf} from './chart.js';
import {badge} from './alarms.js';

const ranges = [[1, '1 h', 'The last hour'], [24, '24 h', 'The last 24 hours'], [168, '7 d', 'The last 7 days']];
const curves = [
  {key: 'machines', title: 'Machines', format: count, about: 'total of the regions that answer with current data'},
  {key: 'updates_per_second', title: 'Updates/s', format: n => Number.isInteger(n) ? count(n) : rate(n), about: 'total of the regions that answer with current data'},
  {key: 'propagation_p99_ms', title: 'Propagation', format: duration, slow: slowMS, about: 'time until other nodes see a change: p99 over 30 minutes, in the slowest region'},
];
const listed = 6; // events, until all are asked for
const mostDrawn = 300; // events of a track
const snap = 12; // pixels within which the cursor jumps to an event

export class Timeline {
  #cursor = null; // a time, or null for now
  #listAll = false;
  #history;
  #changed;

  // The timeline calls changed when it has to be drawn again.
  constructor(history, changed) {
    this.#history = history;
    this.#changed = changed;
  }

  // draw shows a view of the history.
  draw(past) {
    const width = document.querySelector('.timeline .backdrop')?.clientWidth;
    if (!width) this.#changed(); // the first drawing tells the width
    const axis = {from: past.from, to: past.to, width: width || 300};
    if (this.#cursor < past.from) this.#cursor = null;
    return h('section', {class: 'timeline', 'aria-labelledby': 'timeline', 'data-key': 'timeline'},
      h('header', {},
        h('h2', {id: 'timeline'}, past.short ? `Since ${minute(past.from)}` : ranges.find(([hours]) => hours === past.hours)[2], ' ',
          h('span', {class: 'quiet'}, past.short ? 'UTC, when this router’s history begins' : 'in UTC')),
        h('div', {class: 'switch', role: 'group', 'aria-label': 'Time shown'}, ranges.map(([hours, text]) =>
          h('button', {type: 'button', 'aria-pressed': String(hours === this.#history.hours), onclick: () => { this.#history.choose(hours); this.#changed(); }}, text)))),
      h('div', {class: 'panel'},
        this.#strip(axis, past),
        past.error && h('p', {class: 'banner'}, 'The history cannot be read: ', name(past.error)),
        this.#list(past),
        past.loaded && past.incomplete && h('p', {class: 'quiet'}, `There are too many events to show. Events before ${minute(past.completeFrom)} may be missing.`)));
  }

  #strip(axis, past) {
    const at = this.#cursor ?? past.to, point = pointAt(past, at);
    const ofType = type => past.events.filter(e => e.type === type).slice(-mostDrawn);
    const row = (label, ...content) => h('div', {class: 'track'}, label, h('div', {}, content));
    const figure = c => point?.[c.key] >= 0 ? c.format(point[c.key]) : '–', slow = c => point?.[c.key] >= c.slow;
    const pick = e => this.#move(timeAt(e, axis, past.events));
    const words = [this.#cursor == null ? 'now' : clock(at), ...past.events.filter(e => covers(e, at)).map(e => e.text), ...curves.map(c => `${c.title} ${figure(c)}`)];
    return h('div', {
      class: 'strip', role: 'slider', tabindex: 0, 'aria-label': 'Time', 'aria-valuemin': axis.from, 'aria-valuemax': axis.to, 'aria-valuenow': at, 'aria-valuetext': words.join('; '),
      onpointerdown: pick, onpointermove: pick, onpointerleave: e => e.pointerType === 'mouse' && this.#move(null), onblur: () => this.#move(null),
      onkeydown: e => this.#key(e, axis, past.events),
    },
    backdrop(axis, past.events, this.#cursor),
    row(h('p', {}, 'Alarms'), ribbon(axis, past.events, past.completeFrom), eventRows(axis, ofType('alarm'))),
    ofType('action').length > 0 && row(h('p', {}, 'Actions'), eventRows(axis, ofType('action'))),
    curves.map(c => row(h('p', {title: c.about}, c.title, h('strong', {class: slow(c) && 'slow'}, figure(c), slow(c) && h('small', {}, ' slow'))), curve(axis, past, c.key, c.format))),
    row(h('p', {class: 'picked'}, this.#cursor != null && `at ${minute(at)}`), scale(axis)));
  }

  // list has the newest event first. It begins at the cursor, so that it shows what led up to that time.
  #list(past) {
    if (past.events.length === 0) return past.loaded && h('p', {class: 'quiet'}, 'No alarms and no operator actions.');
    const all = past.events.toReversed(), marked = e => this.#cursor != null && covers(e, this.#cursor);
    const first = this.#cursor == null ? 0 : all.findIndex(e => e.from <= this.#cursor);
    const start = Math.max(0, Math.min(first < 0 ? all.length : first, all.length - listed));
    return [
      h('ol', {class: 'events', 'aria-label': 'Alarms and actions'}, (this.#listAll ? all : all.slice(start, start + listed)).map(e =>
        h('li', {'data-key': e.key, class: marked(e) && 'marked'},
          moment(e.from), badge(e.severity ?? (e.type === 'gap' ? 'unknown' : e.type)), h('span', {class: 'what'}, name(e.text)), h('span', {class: e.end === 'open' ? 'lasts' : 'quiet'}, outcome(e))))),
      all.length > listed && h('button', {class: 'link', type: 'button', onclick: () => { this.#listAll = !this.#listAll; this.#changed(); }},
        this.#listAll ? 'Show fewer' : `Show all ${count(all.length)}`),
    ];
  }

  // key moves the cursor to the next event or round time.
  #key(e, axis, events) {
    const at = this.#cursor ?? axis.to, stops = [...ticks(axis), ...events.map(e => Math.max(axis.from, e.from))].sort((a, b) => a - b);
    const earlier = stops.findLast(t => t < at) ?? axis.from, later = stops.find(t => t > at) ?? null;
    const to = {ArrowLeft: earlier, ArrowDown: earlier, ArrowRight: later, ArrowUp: later, Home: axis.from, End: null, Escape: null}[e.key];
    if (to === undefined || e.altKey) return;
    e.preventDefault();
    this.#move(to);
  }

  #move(to) {
    this.#cursor = to;
    this.#changed();
  }
}

const covers = (e, at) => e.from <= at && at <= e.to;

function outcome(e) {
  if (e.type === 'action') return '';
  if (e.end === 'open') return e.from < e.to ? `open for ${span(e.to - e.from)}` : 'open';
  return `${e.type === 'gap' ? 'for' : `${e.end === 'over' ? 'cleared' : e.end} after`} ${span(e.to - e.from)}`;
}

// pointAt returns the point nearest to a time, unless the curves have a gap there.
function pointAt(past, at) {
  const distance = p => Math.abs(p.at_unix_ms - at);
  const nearest = past.points.reduce((a, b) => distance(b) < distance(a) ? b : a);
  return distance(nearest) <= past.step ? nearest : null;
}

// timeAt returns the time under a pointer, or the start of an event near it; null beside the axis.
function timeAt(pointer, axis, events) {
  const x = pointer.clientX - pointer.currentTarget.querySelector('.backdrop').getBoundingClientRect().left;
  if (x < 0 || x > axis.width) return null;
  const distance = e => Math.abs(xOf(axis, e.from) - x);
  const near = events.filter(e => distance(e) <= snap).sort((a, b) => distance(a) - distance(b))[0];
  return near ? Math.max(axis.from, near.from) : Math.round(axis.from + (axis.to - axis.from) * x / axis.width);
}
