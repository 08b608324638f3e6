// How the page asks its router. Where a token is wanted, a person is asked for it
// once; it stays in this tab.

const key = 'firebreak-token';
const retryAfter = 10e3; // at the latest, if a poll has failed

let signIn = () => Promise.reject(new Error('no token'));
let signingIn = null; // while a person is asked
export function onSignIn(fn) { signIn = fn; }
export function setToken(token) { sessionStorage.setItem(key, token); }

async function send(path, options = {}) {
  const token = sessionStorage.getItem(key);
  const headers = {...options.headers, ...token && {Authorization: `Bearer ${token}`}};
  const res = await fetch(path, {...options, headers});
  if (res.status === 401) {
    // A refusal may come late, when the token that it is of is no longer the one to use.
    if (sessionStorage.getItem(key) === token) await (signingIn ??= signIn(Boolean(token)).finally(() => { signingIn = null; }));
    return send(path, options);
  }
  if (!res.ok) {
    const text = await res.text();
    let message = text.trim();
    try { message = JSON.parse(text).error.message; } catch { /* it is plain text */ }
    const err = new Error(message || res.statusText);
    err.status = res.status;
    throw err;
  }
  return res;
}

export const get = async (path, signal) => (await send(path, {signal})).json();

// lines calls each with every line of JSON that an answer has.
export async function lines(path, options, each) {
  const reader = (await send(path, options)).body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (;;) {
    const {done, value} = await reader.read();
    if (done) break;
    const all = (rest + value).split('\n');
    rest = all.pop();
    for (const line of all) if (line.trim()) each(JSON.parse(line));
  }
}

// shown resolves once somebody can see the page.
const shown = () => document.hidden ? new Promise(done => document.addEventListener('visibilitychange', done, {once: true})).then(shown) : null;

const pause = (ms, signal) => new Promise(done => {
  const timer = setTimeout(done, ms);
  signal.addEventListener('abort', () => { clearTimeout(timer); done(); }, {once: true});
});

// poll gets a path again and again until signal ends it, but only while somebody can see the page.
export async function poll(path, signal, every, each, lost) {
  while (!signal.aborted) {
    await shown();
    let wait = every;
    try {
      each(await get(path, signal));
    } catch (err) {
      if (signal.aborted) return;
      lost(err, isFinal(err));
      if (isFinal(err)) return;
      wait = Math.min(every, retryAfter);
    }
    await new Promise(done => setTimeout(done, wait));
  }
}

// isFinal says that the same request would fail again.
const isFinal = err => err.status >= 400 && err.status < 500 && err.status !== 429;

// follow keeps a stream open until signal ends it, and begins it anew when it is
// lost. While nobody can see the page there is none: it would cost the fleet
// questions. Begin is called before the first line of each.
export async function follow(path, signal, begin, each, lost) {
  for (let wait = 500; !signal.aborted; wait = Math.min(wait * 2, 8000)) {
    await shown();
    const stream = new AbortController();
    const end = () => stream.abort();
    const hide = () => document.hidden && end();
    signal.addEventListener('abort', end);
    document.addEventListener('visibilitychange', hide);
    let begun = false;
    try {
      await lines(path, {signal: stream.signal}, line => {
        if (!begun) begin();
        begun = true;
        wait = 500;
        if (line.error) throw new Error(line.error.message);
        each(line);
      });
    } catch (err) {
      if (isFinal(err)) {
        lost(err, true);
        return;
      }
      if (!stream.signal.aborted) lost(err, false);
    } finally {
      end();
      signal.removeEventListener('abort', end);
      document.removeEventListener('visibilitychange', hide);
    }
    if (!document.hidden) await pause(wait, signal);
  }
}
