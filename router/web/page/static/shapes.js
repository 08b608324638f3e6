// The texts, icons and links of the picture. Each state has a shape of its own, so that none needs colour.
import {h} from './dom.js';

const ruler = document.createElement('canvas').getContext('2d');
let family;

// measure returns the width of a text in pixels.
export function measure(words, size, bold) {
  family ??= getComputedStyle(document.body).fontFamily;
  ruler.font = `${bold ? 700 : 400} ${size}px ${family}`;
  return ruler.measureText(words).width;
}

// fit shortens a text to a width, because SVG neither wraps nor clips it.
export function fit(words, room, size, bold) {
  if (measure(words, size, bold) <= room) return words;
  const letters = [...words];
  while (letters.length > 1 && measure(`${letters.join('')}…`, size, bold) > room) letters.pop();
  return `${letters.join('')}…`;
}

// wrap breaks a text into two lines if one is too short.
export function wrap(words, room, size) {
  const all = words.split(' '), over = all.findIndex((_, i) => measure(all.slice(0, i + 1).join(' '), size) > room);
  return over <= 0 ? [words] : [all.slice(0, over).join(' '), all.slice(over).join(' ')];
}

// text draws one line. y is its middle.
export const text = (x, y, words, {size = 13, bold = false, room = Infinity, anchor, kind} = {}) =>
  h('text', {x, y: y + 0.35 * size, 'font-size': size, 'font-weight': bold && 700, 'text-anchor': anchor, class: kind}, fit(words, room, size, bold));

export const at = (x, y, attributes, ...children) => h('g', {transform: `translate(${x} ${y})`, ...attributes}, children);

// link makes shapes one link. Its label is what a screen reader says, and what the pointer shows.
export const link = (href, label, attributes, ...shapes) =>
  h('svg:a', {href, ...attributes}, h('svg:title', {}, label), shapes);

// tones are the colours of the levels of problems.
export const tones = {critical: 'red', major: 'amber', warning: 'amber', minor: 'blue'};

const disc = 'M0-10a10 10 0 1 0 0 20a10 10 0 1 0 0-20z';
const octagon = 'M-4.2-10h8.4l5.8 5.8v8.4l-5.8 5.8h-8.4l-5.8-5.8v-8.4z';
const triangle = 'M0-10l11 19h-22z';
const square = 'M-9-9h18v18h-18z';

// Each icon is an area and the strokes on it, in a box of 20 by 20 around the origin.
const icons = {
  ok: [disc, 'M-4.5 0l3 3.5l6-7'],
  down: [octagon, 'M-4-4l8 8m0-8l-8 8'],
  unknown: [disc, 'M-3-3a3 3 0 1 1 3 3v1m0 4v.1'],
  held: [square, 'M-3-4v8m6-8v8'],
  drained: [disc, 'M0-5v9m-4-3.5l4 4l4-4'],
  spills: [square, 'M-4 4l8-8m-6 0h6v6'],
  closed: [disc, 'M-5 0h10'],
  critical: [octagon, 'M0-5v6m0 4v.1'],
  major: [triangle, 'M0-3v4.5m0 4v.1'],
  warning: [triangle, 'M0-2v4m0 3.5v.1'],
  minor: [disc, 'M0 5v-6m0-4v.1'],
};

export function icon(x, y, which, size, tone = '') {
  const [area, strokes] = icons[which];
  return h('g', {transform: `translate(${x} ${y}) scale(${size / 20})`, class: `icon is-${which} ${tone}`}, h('path', {d: area}), h('path', {d: strokes}));
}

// A host is a box with slots, and an edge is a diamond.
const outlines = {host: 'M-8-10h16v20h-16z', edge: 'M0-11l11 11l-11 11l-11-11z'};
const signs = {down: 'M-4-4l8 8m0-8l-8 8', doubt: 'M0-5v5.5m0 4v.1', unknown: icons.unknown[1], host: 'M-4-5h8m-8 4.5h8m-8 5.5h.1', edge: 'M-1.5-3.5l3.5 3.5l-3.5 3.5'};

// mark draws one process.
export const mark = (x, y, shape, state, size) =>
  h('g', {transform: `translate(${x} ${y}) scale(${size / 20})`, class: `mark ${shape} is-${state}`},
    h('path', {d: outlines[shape]}), (size > 12 || state === 'down') && h('path', {d: signs[state] ?? signs[shape]}));

// marks draws processes from left to right, as many as have room. The worst come first.
export function marks(x, y, shape, list, size, room) {
  const step = size * (shape === 'edge' ? 1.3 : 1.1);
  const shown = list.slice(0, Math.max(1, Math.floor(room / step)));
  return {width: shown.length * step, shapes: shown.map((m, i) => mark(x + (i + 0.5) * step, y, shape, m.state, size))};
}
