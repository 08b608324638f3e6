// Folding keeps a busy timeline readable: like events that follow each other closely become one event
// with members. Events of different severities never fold together, nor do open and cleared alarms.
import {count} from './dom.js';

const fewest = 3; // members of a fold

// fold takes events, the oldest first, and returns them folded. A pause longer than gap ends a fold.
export function fold(events, gap) {
  // A critical alarm that repeats gets a fold of its own, so that it does not hide a similar one elsewhere.
  const repeats = runs(events, gap, e => e.severity === 'critical' ? e.text : null);
  return runs(repeats, gap, e => e.members ? null : e.topic ?? e.text);
}

// runs folds the events that have the same likeness. Null is like nothing.
function runs(events, gap, likeness) {
  const all = [], latest = new Map();
  for (const e of events) {
    const like = likeness(e), key = [e.type, e.severity, e.end === 'open', like].join('\n');
    const run = like != null && latest.get(key);
    if (run && e.from - run.to <= gap) {
      run.members.push(e);
      run.to = Math.max(run.to, e.to);
    } else {
      all.push({members: [e], to: e.to});
      latest.set(key, all.at(-1));
    }
  }
  return all.flatMap(run => run.members.length < fewest ? run.members : folded(run)).sort((a, b) => a.from - b.from);
}

function folded({members, to}) {
  const [first] = members, same = members.every(e => e.text === first.text);
  return {...first, key: `fold ${first.key}`, to, members, text: `${count(members.length)} × ${same ? first.text : first.topic}`};
}

// gravest returns at most so many events in their order: critical alarms, then open ones, then the first others.
// An event's weight, which is below 1, decides among equals.
export function gravest(events, most) {
  const weight = e => 2 * (e.severity === 'critical') + (e.end === 'open') + (e.weight ?? 0);
  const chosen = new Set(events.toSorted((a, b) => weight(b) - weight(a)).slice(0, most));
  return events.filter(e => chosen.has(e));
}
