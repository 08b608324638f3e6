// The drawings of the timeline. They share one axis: {from, to} in milliseconds, and its width
// in pixels. Positions are attributes of SVG, because the page's policy forbids inline styles.
import {date, h, hourAndMinute} from './dom.js';

const minute = 60e3, day = 1440 * minute;
const curveHeight = 48, rowHeight = 19;
const mostRows = 5;
const letter = 7; // pixels that a letter of a label needs, at most
const narrowest = 4; // pixels of a bar

export const xOf = (axis, ms) => axis.width * Math.min(1, Math.max(0, (ms - axis.from) / (axis.to - axis.from)));

// box returns the position of an event, wide enough to be seen.
function box(axis, e) {
  const width = Math.max(narrowest, xOf(axis, e.to) - xOf(axis, e.from));
  return {x: Math.min(xOf(axis, e.from), axis.width - width), width};
}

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

// backdrop lies behind all rows: the grid, the times of troubles, the gaps, and the cursor.
export const backdrop = (axis, events, cursor) => h('svg', {class: 'backdrop', 'aria-hidden': 'true'},
  h('pattern', {id: 'hatch', width: 6, height: 6, patternUnits: 'userSpaceOnUse', patternTransform: 'rotate(45)'}, h('rect', {width: 2, height: 6})),
  ticks(axis).map(at => h('rect', {class: 'tick', x: xOf(axis, at), width: 1, height: '100%'})),
  events.filter(e => e.type === 'gap' || e.severity === 'critical').map(e => h('rect', {class: `band ${e.severity ?? 'gap'}`, ...box(axis, e), height: '100%'})),
  cursor != null && h('rect', {class: 'cursor', x: xOf(axis, cursor) - 1, width: 2, height: '100%'}));

// ribbon has the colour of the worst trouble at each time. It is green only where the router knows.
export function ribbon(axis, events, knownFrom) {
  const part = (kind, e) => h('rect', {class: kind, ...box(axis, e), height: 10});
  return drawing(10,
    part('gap', axis), part('good', {from: knownFrom, to: axis.to}),
    ['notice', 'warning', 'critical', 'gap'].map(kind => events.filter(e => (e.severity ?? e.type) === kind).map(e => part(kind, e))));
}

// lane shows events in rows, each with its label where that covers nothing. The newest get
// their places first. An event without room is left to the ribbon and the list, or shares a row.
export function lane(axis, events) {
  const rows = Array.from({length: mostRows}, () => []);
  const freeRow = (left, right) => rows.findIndex(row => row.every(([l, r]) => right + 8 < l || r + 8 < left));
  const marks = events.toReversed().map(e => {
    const {x, width} = box(axis, e), place = labelPlace(axis, x, width, e.text);
    const labelled = freeRow(place.left, place.right);
    const row = labelled >= 0 ? labelled : Math.max(0, freeRow(x, x + width)), y = row * rowHeight;
    rows[row].push(labelled >= 0 ? [place.left, place.right] : [x, x + width]);
    return h('g', {class: e.severity ?? e.type},
      e.type === 'action' ? h('path', {d: `M${x} ${y + 4}l5.5 5.5l-5.5 5.5l-5.5 -5.5z`}) : h('rect', {x, y: y + 2, width, height: 15, rx: 2}),
      labelled >= 0 && h('text', {class: place.inside && 'inside', x: place.x, y: y + 14, 'text-anchor': place.anchor}, place.text));
  });
  return drawing(rowHeight * (1 + rows.findLastIndex(row => row.length > 0)), marks);
}

// labelPlace puts a label inside its bar, or else on the side that has room for more of it.
function labelPlace(axis, x, width, whole) {
  if (whole.length * letter + 12 <= width) return {text: whole, inside: true, x: x + 6, left: x, right: x + width};
  const after = axis.width - x - width, right = after >= whole.length * letter + 6 || after > x;
  const letters = Math.min(48, Math.floor(((right ? after : x) - 8) / letter));
  const text = whole.length > letters ? `${whole.slice(0, Math.max(0, letters - 1))}…` : whole, needs = text.length * letter + 8;
  return right ? {text, x: x + width + 5, left: x, right: x + width + needs} : {text, x: x - 8, anchor: 'end', left: x - needs, right: x + width};
}

// curve draws one field of the points. It is broken where values are unknown (negative) or missing.
export function curve(axis, {points, step}, key, format) {
  const known = points.filter(p => p[key] >= 0), longest = 2.5 * step;
  const highest = Math.max(0, ...known.map(p => p[key]));
  const x = p => xOf(axis, p.at_unix_ms).toFixed(1), y = p => (curveHeight - 1 - (curveHeight - 16) * p[key] / (highest || 1)).toFixed(1);
  const runs = [];
  points.forEach((p, i) => {
    if (!(p[key] >= 0)) return;
    const before = points[i - 1];
    if (!(before?.[key] >= 0) || p.at_unix_ms - before.at_unix_ms > longest) runs.push([]);
    runs.at(-1).push(p);
  });
  const line = run => `M${run.map(p => `${x(p)} ${y(p)}`).join('L')}h0`;
  return drawing(curveHeight,
    h('path', {class: 'area', d: runs.map(run => `${line(run)}V${curveHeight}H${x(run[0])}Z`).join('')}),
    h('path', {class: 'line', d: runs.map(line).join('')}),
    h('rect', {class: 'floor', y: curveHeight - 1, width: '100%', height: 1}),
    known.length > 0 && [h('path', {class: 'highest', d: `M0 15H${axis.width}`}), h('text', {y: 10}, format(highest))]);
}
