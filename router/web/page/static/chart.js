// The drawings of the timeline. They share one axis: {from, to} in milliseconds, and its width
// in pixels. Positions are attributes of SVG, because the page's policy forbids inline styles.
import {date, h, hourAndMinute} from './dom.js';

const minute = 60e3, day = 1440 * minute;
const curveHeight = 48, rowHeight = 19;
const mostRows = 5;
const severities = ['notice', 'warning', 'critical'];
const letter = 7; // pixels that a letter of a label needs, at most
const narrowest = 4; // pixels of a bar

export const xOf = (axis, ms) => axis.width * Math.min(1, Math.max(0, (ms - axis.from) / (axis.to - axis.from)));

// box returns the position of an event, wide enough to be seen.
function box(axis, e) {
  const width = Math.max(narrowest, xOf(axis, e.to) - xOf(axis, e.from));
  return {x: Math.min(xOf(axis, e.from), axis.width - width), width};
}

// boxes returns the positions of events, and joins those that touch.
function boxes(axis, events) {
  const out = [];
  for (const next of events.map(e => box(axis, e)).sort((a, b) => a.x - b.x)) {
    const last = out.at(-1);
    if (last && next.x <= last.x + last.width) last.width = Math.max(last.width, next.x + next.width - last.x);
    else out.push(next);
  }
  return out;
}

const ofKind = (events, kind) => events.filter(e => (e.severity ?? e.type) === kind);

const drawing = (height, ...children) => h('svg', {width: '100%', height, 'aria-hidden': 'true'}, children);

// ticks returns round times, as many as there is room for.
export function ticks(axis) {
  const least = (axis.to - axis.from) * 72 / axis.width;
  const step = minute * ([1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720, 1440].find(n => n * minute >= least) ?? 2880);
  const out = [];
  for (let at = Math.ceil(axis.from / step) * step; at < axis.to; at += step) out.push(at);
  return out;
}

export const scale = axis => drawing(18,
  ticks(axis).filter(at => xOf(axis, at) > 20 && xOf(axis, at) < axis.width - 56).map(at =>
    h('text', {x: xOf(axis, at), y: 14, 'text-anchor': 'middle'}, at % day ? hourAndMinute(at) : date(at))),
  h('text', {x: axis.width, y: 14, 'text-anchor': 'end'}, 'now'));

// backdrop lies behind all rows: the grid, the times of alarms, the gaps, and the cursor.
export const backdrop = (axis, events, cursor) => h('svg', {class: 'backdrop', 'aria-hidden': 'true'},
  h('pattern', {id: 'hatch', width: 6, height: 6, patternUnits: 'userSpaceOnUse', patternTransform: 'rotate(45)'}, h('rect', {width: 2, height: 6})),
  ticks(axis).map(at => h('rect', {class: 'tick', x: xOf(axis, at), width: 1, height: '100%'})),
  ['critical', 'gap'].map(kind => boxes(axis, ofKind(events, kind)).map(place => h('rect', {class: `band ${kind}`, ...place, height: '100%'}))),
  cursor != null && h('rect', {class: 'cursor', x: xOf(axis, cursor) - 1, width: 2, height: '100%'}));

// ribbon has the colour of the worst alarm at each time. It is green only where the router knows.
export function ribbon(axis, events, knownFrom) {
  const parts = (kind, times) => boxes(axis, times).map(place => h('rect', {class: kind, ...place, height: 10}));
  return drawing(10,
    parts('gap', [axis]), parts('good', [{from: knownFrom, to: axis.to}]),
    [...severities, 'gap'].map(kind => parts(kind, ofKind(events, kind))));
}

// eventRows shows events in rows, each with its label where that covers nothing. The most severe get
// their places first, and of those the newest.
export function eventRows(axis, events) {
  const rows = Array.from({length: mostRows}, () => []);
  const apart = (a, b) => a.right + 8 < b.left || b.right + 8 < a.left;
  const marks = events.toReversed().sort((a, b) => severities.indexOf(b.severity) - severities.indexOf(a.severity)).map(e => {
    const {x, width} = box(axis, e), bar = {left: x, right: x + width}, label = labelPlace(axis, x, width, e.text);
    const choices = [other => apart(label, other.label), other => apart(bar, other.label), other => apart(bar, other.e.severity === e.severity ? other.bar : other.label)];
    const row = choices.map(fits => rows.findIndex(others => others.every(fits))).find(i => i >= 0) ?? mostRows - 1;
    const mark = {e, x, width, bar, label, row};
    rows[row].push(mark);
    return mark;
  });
  return drawing(rowHeight * (1 + rows.findLastIndex(row => row.length > 0)), marks.map(mark => {
    const {e, x, width, label} = mark, y = mark.row * rowHeight;
    mark.labelled = rows[mark.row].every(other => other === mark || apart(label, other.labelled ? other.label : other.bar));
    return h('g', {class: e.severity ?? e.type},
      e.members ? [h('rect', {class: 'fold', x, y: y + 2, width, height: 15, rx: 2}), boxes(axis, e.members).map(place =>
        h('rect', {class: 'member', ...place, ...mark.labelled && label.inside ? {y: y + 17, height: 2} : {y: y + 2, height: 15}}))]
        : e.type === 'action' ? h('path', {d: `M${x} ${y + 4}l5.5 5.5l-5.5 5.5l-5.5 -5.5z`}) : h('rect', {x, y: y + 2, width, height: 15, rx: 2}),
      mark.labelled && h('text', {class: label.inside && 'inside', x: label.x, y: y + 14, 'text-anchor': label.anchor}, label.text));
  }).reverse());
}

// labelPlace puts a label inside its bar, or else on the side that has room for more of it.
function labelPlace(axis, x, width, whole) {
  if (whole.length * letter + 12 <= width) return {text: whole, inside: true, x: x + 6, left: x, right: x + width};
  const after = axis.width - x - width, right = after >= whole.length * letter + 6 || after > x;
  const letters = Math.min(48, Math.floor(((right ? after : x) - 8) / letter));
  const text = whole.length > letters ? `${whole.slice(0, Math.max(0, letters - 1))}…` : whole, needs = text.length * letter + 8;
  return right ? {text, x: x + width + 5, left: x, right: x + width + needs} : {text, x: x - 8, anchor: 'end', left: x - needs, right: x + width};
}

// curve draws one field of the points. It is broken where values are unknown (negative) or missing,
// and dashed where they lack current data of a region.
export function curve(axis, {points, step}, key, format) {
  const known = points.filter(p => p[key] >= 0), longest = 2.5 * step;
  const highest = Math.max(0, ...known.map(p => p[key]));
  const x = p => xOf(axis, p.at_unix_ms).toFixed(1), y = p => (curveHeight - 1 - (curveHeight - 16) * p[key] / (highest || 1)).toFixed(1);
  const runs = [];
  points.forEach((p, i) => {
    if (!(p[key] >= 0)) return;
    const before = points[i - 1];
    if (!(before?.[key] >= 0) || p.at_unix_ms - before.at_unix_ms > longest) runs.push([]);
    else if (!before.missing_regions !== !p.missing_regions) runs.push([]);
    runs.at(-1).push(p);
  });
  const whole = runs.filter(run => !run[0].missing_regions), partial = runs.filter(run => run[0].missing_regions);
  const line = run => `M${run.map(p => `${x(p)} ${y(p)}`).join('L')}h0`;
  return drawing(curveHeight,
    known.length > 0 && [h('path', {class: 'highest', d: `M0 15H${axis.width}`}), h('text', {y: 10}, format(highest))],
    h('path', {class: 'area', d: whole.map(run => `${line(run)}V${curveHeight}H${x(run[0])}Z`).join('')}),
    h('path', {class: 'line', d: whole.map(line).join('')}),
    partial.length > 0 && h('path', {class: 'line partial', d: partial.map(line).join('')}),
    h('rect', {class: 'floor', y: curveHeight - 1, width: '100%', height: 1}));
}
