// The picture of the fleet. The router decides what it shows; this file arranges it for the page's width.
import {h, inOrder, nodePath, plural} from './dom.js';
import {draw, gutterStep, needsGutter, plan, roomAbove} from './arrows.js';
import {card, heightOf, tally, tile, tileHeight} from './plot.js';
import {at, link, marks, measure, text} from './shapes.js';

const cards = {least: 262, gap: 22}, tiles = {least: 108, gap: 8}, partnerTiles = {gap: cards.gap};
const arrowsOnAPhone = 4;

const columnsOf = (width, {least, gap}) => Math.max(1, Math.floor((width + gap) / (least + gap)));
const byName = plots => plots.toSorted((a, b) => inOrder(a.region, b.region));

// rowsOf puts plots into rows of boxes. Null leaves a gap.
function rowsOf(plots, columns, kind) {
  const rows = [];
  for (const [i, plot] of plots.entries()) {
    if (i % columns === 0) rows.push([]);
    if (plot) rows.at(-1).push({plot, row: rows.at(-1), column: i % columns, columns, kind});
  }
  return rows;
}

// rowsBelow puts tiles below a row of so many columns. Each group begins below its region, if all have room then.
function rowsBelow(groups, slots, columns) {
  const spaced = [];
  for (const [i, group] of groups.entries()) {
    while (group.length > 0 && spaced.length < i * slots / columns) spaced.push(null);
    spaced.push(...group);
  }
  return rowsOf(spaced.length <= slots ? spaced : groups.flat(), slots, partnerTiles);
}

// arrange returns the rows. A small fleet has each region in full. A large one has its worst regions in
// full, and the others as tiles. The tiles that arrows touch lie right below the other end.
function arrange(plots, arrows, width) {
  const columns = columnsOf(width, cards), tileColumns = Math.min(8, columnsOf(width, tiles)), most = Math.max(3, 2 * columns);
  const full = plots.length <= most ? plots : plots.filter(p => p.prominent).slice(0, most);
  const rest = new Map(plots.slice(full.length).map(p => [p.region, p]));
  const evenly = Math.max(Math.ceil(full.length / Math.ceil(full.length / columns)), Math.min(columns, 2));
  const takePartners = ({plot}) => arrows.filter(a => [a.from, a.to].includes(plot.region))
    .flatMap(a => [rest.get(a.from), rest.get(a.to)].filter(p => p && rest.delete(p.region)));
  const rows = rowsOf(full.length <= columns ? byName(full) : full, evenly, cards)
    .flatMap(row => [row, ...rowsBelow(row.map(takePartners), Math.min(tileColumns, 2 * evenly), evenly)]);
  return [...rows, ...rowsOf([...rest.values()], tileColumns, tiles)];
}

// setSizes gives each box its place in its row, and the index of that row.
function setSizes(rows, width) {
  for (const [index, row] of rows.entries()) {
    const {columns, kind} = row[0], step = (width + kind.gap) / columns;
    const height = kind === cards ? heightOf(row.map(b => b.plot), Math.floor(step - kind.gap)) : tileHeight;
    for (const box of row) Object.assign(box, {index, x: Math.round(box.column * step), width: Math.floor(step - kind.gap), height});
  }
}

// stack gives each box its y, and returns the height of all rows.
function stack(rows, parts) {
  let y = 0;
  for (const row of rows) {
    y += roomAbove(row, parts);
    for (const box of row) box.y = y;
    y += row[0].height + row[0].kind.gap;
  }
  return y;
}

// shared draws the processes that belong to no region. Each group leads to its worst process.
function shared(p, width) {
  const groups = [
    [p.global_nodes, 'host', 'global node', name => nodePath('', name, 'global')],
    [p.routers, 'host', 'router', name => nodePath('', name, 'router')],
    [p.edges, 'edge', 'edge', () => 'edges', ' without a home'],
  ].filter(([group]) => group.all > 0);
  let x = 16, y = 22;
  const shapes = groups.map(([group, shape, noun, path, suffix = '']) => {
    const problem = group.up === group.all && group.marks[0].state !== 'up' ? `, ${group.all > 1 ? 'some ' : ''}with problems` : '';
    const words = `${tally(group, noun)}${suffix}${problem}`, bold = group.marks[0].state !== 'up';
    const row = marks(0, 0, shape, group.marks, 17, 96), length = Math.min(row.width + 8 + measure(words, 13, bold), width - 32);
    if (x + length > width - 16) {
      x = 16;
      y += 30;
    }
    const one = at(x, y, {}, link(path(group.marks[0].name), words, {}, h('rect', {class: 'target', y: -13, width: length, height: 26}),
      row.shapes, text(row.width + 8, 0, words, {bold, room: length - row.width - 7})));
    x += length + 32;
    return one;
  });
  const height = y + 22;
  return {height, shapes: [h('rect', {class: 'ground', width, height, rx: 10}), shapes]};
}

const stripes = (id, size) => h('pattern', {id, width: size, height: size, patternUnits: 'userSpaceOnUse', patternTransform: 'rotate(45)'},
  h('rect', {width: size, height: size}), h('rect', {width: size / 3, height: size}));

// picture draws what the router sends as 'picture'.
export function picture(p, width) {
  const arrows = columnsOf(width, cards) > 1 ? p.arrows : p.arrows.slice(0, arrowsOnAPhone);
  const rows = arrange(p.regions, arrows, width), boxes = new Map(rows.flat().map(box => [box.plot.region, box]));
  const routes = arrows.map(arrow => ({arrow, from: boxes.get(arrow.from), to: boxes.get(arrow.to)}));
  setSizes(rows, width);
  const inGutter = routes.filter(needsGutter).length;
  if (inGutter > 0) setSizes(rows, width - inGutter * gutterStep - 10);
  const bottom = stack(rows, plan(routes, width)) + (rows.at(-1)?.[0].kind === tiles ? 14 : 0);
  const drawn = routes.map(draw), center = shared(p, width), undrawn = p.arrows.length - arrows.length + p.more_arrows;
  return h('figure', {class: 'picture', 'data-key': 'picture'},
    h('svg', {viewBox: `0 0 ${width} ${bottom + center.height}`, role: 'group', 'aria-label': 'The regions of the fleet'},
      stripes('dead', 12), stripes('failed', 8),
      h('g', {'aria-hidden': 'true'}, drawn.map(d => d.line)),
      h('g', {}, rows.flat().map(box => box.kind === cards ? card(box) : tile(box))),
      h('g', {}, drawn.map(d => d.label)),
      at(0, bottom, {class: 'shared'}, center.shapes)),
    (undrawn > 0 || arrows.some(a => !a.closed)) && h('figcaption', {class: 'quiet'},
      'A share is the part of one app’s traffic that the edges are set to send that way. It is not a count of requests.',
      undrawn > 0 && ` The picture has no room for ${plural(undrawn, 'more arrow')}.`));
}
