// The timeline: alarms and operators' actions above the curves, on one axis, and the same as a
// list. A pointer, a finger or the arrow keys put a cursor on it, and the figures are of that time.
import {clock, count, duration, h, minute, moment, name, plural, rate, slowMS, span} from './dom.js';
import {backdrop, curve, eventRows, ribbon, scale, ticks, xOf} from './chart.js';
import {badge, severityWord} from './alarms.js';
import {fold, gravest} from './fold.js';

const ranges = [[1, '1 h', 'The last hour'], [24, '24 h', 'The last 24 hours'], [168, '7 d', 'The last 7 days']];
const curves = [
  {key: 'machines', title: 'Machines', format: count, partial: 'last known', about: 'total of all regions; one without current data keeps its last count'},
  {key: 'updates_per_second', title: 'Updates/s', format: n => Number.isInteger(n) ? count(n) : rate(n), about: 'total of the regions that answer with current data'},
  {key: 'propagation_p99_ms', title: 'Propagation', format: duration, slow: slowMS, about: 'time until other nodes see a change: p99 over 30 minutes, in the slowest region'},
];
const listed = 6; // events, until all are asked for
const mostDrawn = 300; // events of a track
const foldWithin = 1 / 24; // of the time shown: like events that are closer fold into one
const snap = 12; // pixels within which the cursor jumps to an event

// A subject has the words and the tracks of one kind of timeline. A track has a label and a drawing, and
// may have words that describe it at the cursor.
const wholeFleet = {
  begins: 'when this router’s history begins',
  listName: 'Alarms and actions',
  empty: 'No alarms and no operator actions.',
  notes: past => past.points.some(p => p.missing_regions) && h('p', {class: 'quiet'}, 'Dashed: a region had no current data. Its machines keep their last count, and the other curves leave it out.'),
  tracks(axis, past, at, ofType) {
    const point = pointAt(past, at);
    const figure = c => point?.[c.key] >= 0 ? c.format(point[c.key]) : '–', slow = c => point?.[c.key] >= c.slow;
    const lacking = point?.missing_regions ? [`no current data from ${plural(point.missing_regions, 'region')}`] : [];
    return [
      {label: h('p', {}, 'Alarms'), drawing: [ribbon(axis, past.events, past.completeFrom), eventRows(axis, ofType('alarm'))]},
      ofType('action').length > 0 && {label: h('p', {}, 'Actions'), drawing: eventRows(axis, ofType('action'))},
      ...curves.map(c => ({
        label: h('p', {title: c.about}, c.title, h('strong', {class: slow(c) && 'slow'}, figure(c), slow(c) && h('small', {}, ' slow'),
          point?.missing_regions > 0 && point[c.key] >= 0 && !slow(c) && h('small', {}, ' ', c.partial ?? 'partial'))),
        drawing: curve(axis, past, c.key, c.format),
        words: [`${c.title} ${figure(c)}`, ...c === curves.at(-1) ? lacking : []],
      })),
    ].filter(Boolean);
  },
};

export class Timeline {
  #cursor = null; // a time, or null for now
  #listAll = false;
  #unfolded = null; // the key of the fold whose members are listed
  #history;
  #changed;
  #subject;

  // The timeline calls changed when it has to be drawn again.
  constructor(history, changed, subject = wholeFleet) {
    this.#subject = subject;
    this.#history = history;
    this.#changed = changed;
  }

  // draw shows a view of the history.
  draw(past) {
    const width = document.querySelector('.timeline .backdrop')?.clientWidth;
    if (!width) this.#changed(); // the first drawing tells the width
    const axis = {from: past.from, to: past.to, width: width || 300};
    if (this.#cursor < past.from) this.#cursor = null;
    const folded = fold(past.events, (past.to - past.from) * foldWithin);
    return h('section', {class: 'timeline', 'aria-labelledby': 'timeline', 'data-key': 'timeline'},
      h('header', {},
        h('h2', {id: 'timeline'}, past.short ? `Since ${minute(past.from)}` : ranges.find(([hours]) => hours === past.hours)[2], ' ',
          h('span', {class: 'quiet'}, past.short ? `UTC, ${this.#subject.begins}` : 'in UTC')),
        h('div', {class: 'switch', role: 'group', 'aria-label': 'Time shown'}, ranges.map(([hours, text]) =>
          h('button', {type: 'button', 'aria-pressed': String(hours === this.#history.hours), onclick: () => { this.#history.choose(hours); this.#changed(); }}, text)))),
      h('div', {class: 'panel'},
        this.#strip(axis, past, folded),
        this.#subject.notes(past),
        past.error && h('p', {class: 'banner'}, 'The history cannot be read: ', name(past.error)),
        this.#list(past, folded),
        past.loaded && past.incomplete && h('p', {class: 'quiet'}, `There are too many events to show. Events before ${minute(past.completeFrom)} may be missing.`)));
  }

  #strip(axis, past, folded) {
    const at = this.#cursor ?? past.to;
    const ofType = type => gravest(folded.filter(e => e.type === type).reverse(), mostDrawn).reverse();
    const row = (label, ...content) => h('div', {class: 'track'}, label, h('div', {}, content));
    const tracks = this.#subject.tracks(axis, past, at, ofType);
    const pick = e => this.#move(timeAt(e, axis, folded));
    const words = [this.#cursor == null ? 'now' : clock(at), ...folded.filter(e => covers(e, at)).map(e => e.text), ...tracks.flatMap(t => t.words ?? [])];
    return h('div', {
      class: 'strip', role: 'slider', tabindex: 0, 'aria-label': 'Time', 'aria-valuemin': axis.from, 'aria-valuemax': axis.to, 'aria-valuenow': at, 'aria-valuetext': words.join('; '),
      onpointerdown: pick, onpointermove: pick, onpointerleave: e => e.pointerType === 'mouse' && this.#move(null), onblur: () => this.#move(null),
      onkeydown: e => this.#key(e, axis, folded),
    },
    backdrop(axis, past.events, this.#cursor),
    tracks.map(t => row(t.label, t.drawing)),
    row(h('p', {class: 'picked'}, this.#cursor != null && `at ${minute(at)}`), scale(axis)));
  }

  // list has the newest event first. It begins at the cursor, so that it shows what led up to that time.
  // Without a cursor, newer events do not push out critical or open alarms.
  #list(past, folded) {
    if (past.events.length === 0) return past.loaded && h('p', {class: 'quiet'}, this.#subject.empty);
    const all = folded.toReversed(), first = all.findIndex(e => e.from <= this.#cursor);
    const start = Math.max(0, Math.min(first < 0 ? all.length : first, all.length - listed));
    const shown = this.#listAll ? all : this.#cursor == null ? [all[0], ...gravest(all.slice(1), listed - 1)] : all.slice(start, start + listed);
    return [
      h('ol', {class: 'events', 'aria-label': this.#subject.listName}, shown.map(e => this.#item(e))),
      all.length > listed && h('button', {class: 'link', type: 'button', onclick: () => { this.#listAll = !this.#listAll; this.#changed(); }},
        this.#listAll ? 'Show fewer' : `Show all ${count(all.length)}`),
    ];
  }

  #item(e) {
    const open = e.key === this.#unfolded;
    const toggle = () => {
      this.#unfolded = open ? null : e.key;
      this.#changed();
    };
    return h('li', {'data-key': e.key, class: this.#cursor != null && covers(e, this.#cursor) && 'marked'},
      moment(e.from), badge(e.severity ?? (e.type === 'gap' ? 'unknown' : e.type), e.label),
      h('div', {class: 'what'},
        e.members ? h('button', {class: 'link', type: 'button', 'aria-expanded': String(open), onclick: toggle}, name(e.text)) : name(e.text),
        open && h('div', {class: 'members', tabindex: 0, role: 'group', 'aria-label': e.text}, e.members.toReversed().map(member =>
          h('p', {}, moment(member.from), name(member.text), ' ', h('span', {class: 'quiet'}, outcome(member)))))),
      h('span', {class: e.end === 'open' ? 'lasts' : 'quiet'}, outcome(e)));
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
  if (e.members && e.end !== 'open') return `until ${minute(e.to)}`;
  if (e.type === 'action') return '';
  if (e.end === 'open') return e.from < e.to ? `open for ${span(e.to - e.from)}` : 'open';
  return `${e.type === 'gap' ? 'for' : `${e.end === 'over' ? 'cleared' : severityWord(e.end)} after`} ${span(e.to - e.from)}`;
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
