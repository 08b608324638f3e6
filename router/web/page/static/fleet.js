// What the router knows of the fleet, kept current by its stream. It outlives a view.
import {edgeLink, h, name, nodeLink, regionLink} from './dom.js';
import {follow} from './api.js';

export const fleet = {head: null, regions: new Map(), nodes: new Map(), edges: [], picture: null, alarms: null};

export const sum = (list, key) => list.reduce((n, one) => n + Math.max(0, one[key]), 0);

function apply(line) {
  if (line.fleet) {
    fleet.head = line.fleet;
    for (const region of fleet.regions.keys()) if (!(region in line.fleet.coverage)) fleet.regions.delete(region), fleet.nodes.delete(region);
  } else if (line.region) fleet.regions.set(line.region.region, line.region);
  else if (line.nodes) fleet.nodes.set(line.nodes.region, line.nodes.nodes);
  else if (line.edges) fleet.edges = line.edges;
  else if (line.picture) fleet.picture = line.picture;
  else if (line.alarms) fleet.alarms = line.alarms;
}

// watchFleet follows the fleet and calls draw after each change. It draws nothing before
// the alarms have come, which are the last part. The function that it returns draws again.
export function watchFleet(place, draw) {
  let waiting = 0;
  const again = () => {
    cancelAnimationFrame(waiting);
    waiting = requestAnimationFrame(() => !place.signal.aborted && fleet.alarms && draw());
  };
  follow('api/v1/fleet/watch', place.signal, () => {}, line => {
    apply(line);
    place.heard();
    again();
  }, (err, over) => over ? place.fail(err) : place.lost(err));
  return again;
}

// placeLink links a place of an alarm: "region ams", "ams/ams-1", or the name of a global
// node, a router or an edge.
export function placeLink(text) {
  if (text.startsWith('region ')) return h('span', {}, 'region ', regionLink(text.slice('region '.length)));
  const [region, worker] = text.split('/');
  if (worker && fleet.regions.has(region)) return h('span', {}, regionLink(region), '/', nodeLink(region, worker));
  const node = fleet.nodes.get('')?.find(n => n.name === text);
  if (node) return nodeLink('', text, node.role);
  return fleet.edges.some(e => e.name === text) ? edgeLink(text) : name(text);
}
