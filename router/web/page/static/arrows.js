// The arrows of the picture. None crosses a region: they run in lanes above the rows of regions, and pass
// a row in a gutter on the right. A route is an arrow with the boxes of its regions.
import {h, plural} from './dom.js';
import {fit, icon, link, measure, text, tones} from './shapes.js';

export const gutterStep = 15;
const laneStep = 34, lowestLane = 40, labelHeight = 26, radius = 14;

const middle = box => box.x + box.width / 2;
const rowsDown = ({from, to}) => to ? to.index - from.index : 0;
export const needsGutter = route => Math.abs(rowsDown(route)) > 1;

function labelOf(route) {
  const {arrow: a} = route, source = needsGutter(route) ? ` from ${fit(a.from, 60, 13, true)}` : '';
  if (a.closed) return `closed${source}`;
  return `${a.percent} % of ${fit(a.app, 70, 13, true)}${a.more_apps ? `, +${plural(a.more_apps, 'app')}` : ''}${a.to ? source : ' to other regions'}`;
}

// plan gives each route its label, and the horizontal parts of its way. The boxes must have their x and width.
// It returns the parts.
export function plan(routes, width) {
  let gutter = width + gutterStep / 2;
  for (const route of routes.toSorted((a, b) => Math.abs(rowsDown(b)) - Math.abs(rowsDown(a)))) {
    route.label = labelOf(route);
    route.labelWidth = measure(route.label, 13, true) + (route.arrow.closed ? 44 : 22);
    route.gutter = needsGutter(route) ? gutter -= gutterStep : null;
    route.leaves = needsGutter(route) && route.from === route.from.row.at(-1) ? 'side' : rowsDown(route) === 1 ? 'bottom' : 'top';
    route.enters = rowsDown(route) === -1 ? 'bottom' : 'top';
  }
  for (const box of new Set(routes.flatMap(r => [r.from, r.to]).filter(Boolean))) {
    placePorts(box, 'top', routes);
    placePorts(box, 'bottom', routes);
    routes.filter(r => r.from === box && r.leaves === 'side').forEach((route, i) => { route.side = Math.min(27 + 18 * i, box.height - 10); });
  }
  routes.filter(r => Math.abs(rowsDown(r)) === 1).forEach(route => straighten(route, routes));
  const parts = routes.flatMap(route => partsOf(route, width));
  parts.sort((a, b) => a.right - a.left - (b.right - b.left));
  parts.forEach((part, i) => {
    const below = parts.slice(0, i).filter(other => other.row === part.row && other.left < part.right + 12 && part.left < other.right + 12);
    part.lane = Math.max(-1, ...below.map(other => other.lane)) + 1;
  });
  return parts;
}

// placePorts spreads the ends of routes over one side of a box, in an order that avoids crossings.
function placePorts(box, side, routes) {
  const ends = routes.filter(r => r.to === box && r.enters === side || r.to && r.from === box && r.leaves === side).map(route => {
    const away = (route.gutter ?? middle(route.to === box ? route.from : route.to)) - middle(box);
    return {route, order: (side === 'top' ? 1 / (away || 1) : away) + routes.indexOf(route) * (away > 0 ? -1e-9 : 1e-9)};
  }).sort((a, b) => a.order - b.order);
  const step = Math.min(40, (box.width - 24) / ends.length);
  const centre = ends.every(e => e.route.to === box && e.route.gutter) ? box.x + 12 + step * ends.length / 2 : middle(box); // room for a label
  ends.forEach(({route}, i) => { route[route.to === box ? 'end' : 'start'] = centre + (i - (ends.length - 1) / 2) * step; });
}

// straighten lets a route between neighbouring rows run straight, if no other route is in the way.
function straighten(route, routes) {
  const fits = (x, box) => box.x + 12 <= x && x <= box.x + box.width - 12;
  const shareABox = other => other.from === route.from || other.to === route.from;
  const isFree = x => routes.every(other => other === route || !shareABox(other) || [other.start, other.end].every(port => !(Math.abs(port - x) < 24)));
  if (fits(route.end, route.from) && isFree(route.end)) route.start = route.end;
}

function partsOf(route, width) {
  const part = (row, a, b) => ({row, left: Math.min(a, b), right: Math.max(a, b)});
  if (!route.to) {
    const length = Math.min(route.labelWidth + 76, width - 30), fitsRight = route.from.x + 24 + length <= width;
    route.start = route.from.x + (fitsRight ? 24 : route.from.width - 24);
    route.end = Math.max(0, route.start + (fitsRight ? length : -length));
  }
  const last = part(route.to && route.enters === 'top' ? route.to.row : route.from.row, route.gutter ?? route.start, route.end), half = route.labelWidth / 2;
  route.labelX = Math.max(half + 1, Math.min((last.left + last.right) / 2, (route.gutter ?? width) - half - 8));
  route.last = part(last.row, Math.min(last.left, route.labelX - half), Math.max(last.right, route.labelX + half));
  route.first = needsGutter(route) && route.leaves === 'top' && part(route.from.row, route.start, route.gutter);
  return [route.first, route.last].filter(Boolean);
}

// roomAbove returns the height of the lanes above a row.
export function roomAbove(row, parts) {
  const lanes = parts.filter(p => p.row === row).map(p => p.lane);
  return lanes.length === 0 ? 0 : lowestLane + Math.max(...lanes) * laneStep + labelHeight / 2;
}

const laneY = part => part.row[0].y - lowestLane - part.lane * laneStep;

// corners returns the way of a route, up to its tip.
function corners(route) {
  const {from, to, start, end, gutter} = route, y = laneY(route.last);
  if (!to) return [[start, from.y], [start, y], [end, y]];
  const arrival = [[end, y], [end, route.enters === 'top' ? to.y - 2 : to.y + to.height + 2]];
  if (!needsGutter(route)) return [[start, from.y + (route.leaves === 'top' ? 0 : from.height)], [start, y], ...arrival];
  const departure = route.leaves === 'side' ? [[from.x + from.width, from.y + route.side]] : [[start, from.y], [start, laneY(route.first)]];
  return [...departure, [gutter, departure.at(-1)[1]], [gutter, y], ...arrival];
}

const distance = (a, b) => Math.hypot(b[0] - a[0], b[1] - a[1]);
const toward = (a, b, length) => a.map((n, i) => n + (b[i] - n) * length / (distance(a, b) || 1));

// rounded returns a path through points, with round corners.
const rounded = points => points.map((p, i) => {
  if (i === 0 || i === points.length - 1) return `${i === 0 ? 'M' : 'L'}${p}`;
  const r = Math.min(radius, distance(p, points[i - 1]) / 2, distance(p, points[i + 1]) / 1.5);
  return `L${toward(p, points[i - 1], r)}Q${p} ${toward(p, points[i + 1], r)}`;
}).join('');

function sentence(a) {
  if (a.closed) return `Closed path: ${a.edge} in ${a.from} cannot reach ${a.to}`;
  return `The edges of ${a.from} send ${a.percent} % of ${a.app} to ${a.to || 'other regions'}${a.more_apps ? `, and traffic of ${plural(a.more_apps, 'other app')}` : ''}`;
}

// draw returns the line of a route, and its label as a link to the cause. The boxes must have their y.
export function draw(route) {
  const {arrow: a, labelX: x, labelWidth: width} = route, y = laneY(route.last);
  const kind = a.closed ? 'red closed' : tones[a.level] ?? 'blue', key = `${a.from} ${a.to} ${a.closed}`;
  const thickness = a.closed ? 3 : 3 + 7 * a.percent / 100, wing = 6 + thickness * 0.7;
  const points = corners(route), tip = points.pop(), base = toward(tip, points.at(-1), a.closed ? 9 : wing * 1.3);
  const across = tip[0] === base[0] ? [wing, 0] : [0, wing];
  const wings = [1, -1].map(sign => base.map((n, i) => n + sign * across[i] * (a.closed ? 1.6 : 1)));
  const d = rounded([...points, base]), edge = encodeURIComponent(a.edge);
  return {
    line: h('g', {class: `line-of-arrow ${kind}`, 'data-key': `line ${key}`},
      h('path', {class: 'casing', d, 'stroke-width': thickness + 5}),
      h('path', {class: 'shaft', d, 'stroke-width': thickness}),
      !a.closed && h('path', {class: 'drift', d, 'stroke-width': thickness / 2.5}),
      h('path', {class: 'tip', d: a.closed ? `M${wings[0]}L${wings[1]}` : `M${wings[0]}L${tip}L${wings[1]}z`})),
    label: link(a.closed ? `edges?name=${edge}` : `app/${encodeURIComponent(a.app)}?edge=${edge}`, sentence(a), {class: `arrow ${kind}`, 'data-key': `arrow ${key}`},
      h('rect', {x: x - width / 2, y: y - labelHeight / 2, width, height: labelHeight, rx: labelHeight / 2}),
      a.closed && icon(x - width / 2 + 15, y, 'closed', 16),
      text(x + (a.closed ? 9 : 0), y, route.label, {bold: true, anchor: 'middle'})),
  };
}
