// SQL over regions: one SELECT, the rows that came, and which regions they are of.
import {count, covers, gaps, h, name, number, plural, regionLink, table} from './dom.js';
import {get, lines} from './api.js';

const examples = {
  'Machines per app': 'SELECT app, count(*) AS machines FROM fleet_current GROUP BY app ORDER BY machines DESC',
  'Failing health checks': "SELECT region, worker, id, status FROM fleet_health WHERE status = 'failing'",
  'Workers': 'SELECT region, worker, locality, state, gateway FROM fleet_workers',
};
const maxRows = 1000; // the page asks for one more, to learn whether the result is longer

export async function sql(place) {
  const query = new URLSearchParams(location.search);
  let text = query.get('q') ?? Object.values(examples)[0], where = query.get('region') ?? '';
  // A link with a statement is merged only if it says so, because saved links must keep their meaning.
  let merged = !query.has('q') || query.get('merged') === 'true';
  let result = null, regions = [], running = null;

  const run = async () => {
    running?.abort();
    const mine = running = new AbortController();
    place.signal.addEventListener('abort', () => mine.abort());
    const scope = {...where && {region: where}, ...merged && {merged}};
    history.replaceState(null, '', `sql?${new URLSearchParams({q: text, ...scope})}`);
    const begun = performance.now();
    const next = {merged, columns: [], rows: [], end: null, error: '', took: 0};
    result = {...result, waiting: true};
    draw();
    try {
      await lines(`api/v1/query?${new URLSearchParams({max_rows: maxRows + 1, ...scope})}`,
        {method: 'POST', headers: {'Content-Type': 'application/json'}, body: JSON.stringify({sql: text}), signal: mine.signal}, line => {
          if (line.columns) next.columns = line.columns;
          else if (line.row) next.rows.push(line);
          else if (line.end) next.end = line.end;
          else if (line.error) next.error = line.error.message;
        });
    } catch (err) {
      if (mine.signal.aborted) return;
      next.error = err.message;
    }
    next.took = performance.now() - begun;
    result = next;
    place.heard();
    draw();
  };

  const draw = () => place.show('SQL',
    h('h1', {}, 'SQL'),
    h('form', {class: 'sql', onsubmit: e => { e.preventDefault(); run(); }},
      h('label', {for: 'sql'}, 'Enter a SELECT statement. ', merged
        ? 'Each table has the rows of all regions, and a column “region” that * leaves out.'
        : 'Each region runs it on its own tables.'),
      h('textarea', {id: 'sql', rows: 4, spellcheck: 'false', autocapitalize: 'none', 'data-own': true,
        oninput: e => { text = e.target.value; }, onkeydown: e => { if (e.key === 'Enter' && (e.ctrlKey || e.metaKey)) run(); }}, text),
      h('div', {class: 'row'},
        h('label', {for: 'region'}, 'Regions'),
        h('select', {id: 'region', 'data-own': regions.length > 0, onchange: e => { where = e.target.value; }},
          h('option', {value: ''}, 'all'), regions.map(r => h('option', {value: r, selected: r === where}, r))),
        h('label', {for: 'merged'}, 'Answer'),
        h('select', {id: 'merged', 'data-own': true, onchange: e => { merged = e.target.value === 'true'; run(); }},
          h('option', {value: 'true', selected: merged}, 'merged'), h('option', {value: 'false', selected: !merged}, 'per region')),
        h('button', {class: 'main'}, 'Run'), h('span', {class: 'quiet'}, 'or Ctrl + Enter'))),
    h('p', {class: 'examples'}, 'Try: ', Object.entries(examples).map(([title, q], i) => [i > 0 && ' · ', h('button', {type: 'button', class: 'link', onclick: () => {
      document.getElementById('sql').value = text = q;
      document.getElementById('merged').value = merged = true;
      run();
    }}, title)])),
    h('div', {role: 'status'}, result && !result.waiting && !result.error && h('p', {class: 'lead'}, `${result.rows.length > maxRows ? 'More than ' : ''}${plural(Math.min(result.rows.length, maxRows), 'row')} in ${count(result.took)} ms`, result.end && from(result.end.coverage)),
      result?.error && h('p', {class: 'banner'}, name(result.error))),
    result?.end && gaps(result.end.coverage, result.end.complete),
    (result?.end?.notices ?? []).map(text => h('p', {class: 'banner', role: 'note'}, name(text))),
    result?.rows?.length > 0 && rowTable(result),
    result?.rows?.length > maxRows && h('p', {class: 'quiet'}, `Only the first ${count(maxRows)} rows are shown.`));

  draw();
  get('api/v1/regions', place.signal).then(a => { regions = a.regions.map(r => r.region); draw(); }, () => {});
  run();
}

// rowTable shows a result. Unless it is merged, each row begins with its region.
function rowTable({merged, columns, rows}) {
  const heads = columns.map((c, i) => rows.every(r => r.row[i] === null || typeof r.row[i] === 'number') ? number(c) : c);
  const cells = r => merged ? r.row.map(value) : [regionLink(r.region), ...r.row.map(value)];
  return table('Rows', merged ? heads : ['Region', ...heads], rows.slice(0, maxRows).map(r => ({cells: cells(r)})));
}

// from says how many regions answered.
function from(coverage) {
  const all = Object.values(coverage), there = all.filter(covers).length;
  return ` from ${there === all.length ? '' : `${count(there)} of `}${plural(all.length, 'region')}`;
}

// value shows a cell: NULL and blobs are told from texts.
function value(v) {
  if (v === null) return h('span', {class: 'quiet'}, 'NULL');
  if (Array.isArray(v)) return h('code', {}, `x'${v.map(b => b.toString(16).padStart(2, '0')).join('')}'`);
  if (typeof v === 'object') return h('code', {}, JSON.stringify(v));
  return name(String(v));
}
