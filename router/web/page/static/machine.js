// One machine: every worker's claim of it, and what happens to it while one looks.
import {appLink, facts, gaps, h, moment, name, workerLink, plural, regionLink, word} from './dom.js';
import {follow, get} from './api.js';
import {serves, since, stateWord, traffic, undrain} from './app.js';

export async function machine(place) {
  const id = new URLSearchParams(location.search).get('id') ?? place.places[0] ?? '';
  const path = `api/v1/machines?id=${encodeURIComponent(id)}`;
  const seen = [];
  const watched = new Set();
  let answer, asking = false;

  const load = async () => {
    if (asking) return;
    asking = true;
    try {
      const before = answer;
      answer = await get(path, place.signal);
      for (const m of answer.machines) note(before, m);
      for (const m of before?.machines ?? []) if (!answer.machines.some(n => same(m, n))) tell(m, 'no longer claims this machine');
      place.heard();
      draw();
      for (const app of new Set(answer.machines.map(m => m.app))) watch(app);
    } catch (err) {
      if (!place.signal.aborted) place.fail(err);
    }
    asking = false;
  };

  const same = (a, b) => a.region === b.region && a.worker === b.worker;
  const tell = (m, text) => seen.unshift({at: Date.now(), where: `${m.region}/${m.worker}`, text});
  const note = (before, m) => {
    if (!before) return;
    const old = before.machines.find(o => same(o, m));
    if (!old) return tell(m, `now claims this machine (${stateWord(m)})`);
    if (stateWord(old) !== stateWord(m)) tell(m, `state: ${stateWord(old) || 'none'} → ${stateWord(m) || 'none'}`);
    for (const key of ['health', 'routable', 'app', 'image', 'epoch'])
      if (old[key] !== m[key]) tell(m, `${key === 'routable' ? 'gets traffic' : key}: ${word(String(old[key])) || 'none'} → ${word(String(m[key])) || 'none'}`);
  };

  // The watch of its app tells when to look again: it is the one that all share.
  const watch = app => {
    if (watched.has(app)) return;
    watched.add(app);
    let synced = false, waiting;
    follow(`api/v1/watch?app=${encodeURIComponent(app)}`, place.signal, () => { synced = false; }, line => {
      if (line.app_synced) synced = true;
      if (synced && (line.machine?.id ?? line.gone?.id) === id) {
        clearTimeout(waiting);
        waiting = setTimeout(load, 1100); // answers serve others for a second
      }
    }, err => place.lost(err));
  };

  const draw = () => {
    const list = answer.machines, current = list.filter(m => m.current || m.displaced_by);
    place.show(`Machine ${id}`,
      h('h1', {}, 'Machine ', name(id)),
      h('p', {class: 'lead'}, list.length === 0 ? (answer.complete ? 'No worker in any region has this machine.' : 'This machine is not in any region that answered.')
        : current.length === 0 ? 'This machine was removed.'
        : current.length === 1 ? ['This machine is ', word(current[0].state), ' on ', workerLink(current[0].region, current[0]), ' in ', regionLink(current[0].region), ', for app ', appLink(current[0].app), '.']
        : `${plural(current.length, 'worker')} claim this machine.`),
      gaps(answer.coverage, answer.complete),
      list.map(m => h('section', {class: m.current ? 'plot' : 'plot over', 'data-key': `${m.region}/${m.worker}`},
        h('h2', {}, regionLink(m.region), '/', workerLink(m.region, m), ' ', traffic(m, 'gets traffic')),
        undrain([m]),
        facts([
          ['App', appLink(m.app)], ['State', [stateWord(m), word(m.why) && ` (${word(m.why)})`]], ['Health', [word(m.health) || 'not checked', ' ', since(m.health_since_unix_ms)]],
          ['Addresses and ports', serves(m)], ['Image', m.image && name(m.image)], ['Claim', `epoch ${m.epoch}${m.grant !== '0' ? `, granted up to ${m.grant}` : ''}`], ['Moved to', m.moved_to && name(m.moved_to)],
        ]),
        text('Resources', m.resources), text('Metadata', m.metadata))),
      list.length > 0 && h('section', {},
        h('h2', {}, 'Changes since you opened this page'),
        seen.length === 0 ? h('p', {class: 'quiet'}, 'Nothing has changed.')
          : h('ol', {class: 'changes'}, seen.slice(0, 100).map(s => h('li', {}, moment(s.at), h('span', {}, name(s.where), ' ', name(s.text)))))));
  };

  await load();
  const timer = setInterval(() => answer && place.heard(), 2000);
  place.signal.addEventListener('abort', () => clearInterval(timer));
}

// text shows JSON that users wrote, however long it is.
function text(title, json) {
  if (!json) return null;
  let shown = json;
  try { shown = JSON.stringify(JSON.parse(json), null, 2); } catch { /* as it is */ }
  return h('details', {open: json.length < 400}, h('summary', {}, title), h('pre', {tabindex: 0, dir: 'auto'}, shown));
}
