// Requests to the handler. Paths are relative to this file, so they work below any prefix.

/**
 * queryString leaves out empty parameters, and repeats one whose value is an array.
 * @param {Object} [params]
 * @returns {string}
 */
export function queryString(params) {
  const pairs = Object.entries(params ?? {}).flatMap(([name, value]) => [value].flat().map(v => [name, v]));
  const query = new URLSearchParams(pairs.filter(([, v]) => v != null && v !== '' && v !== false)).toString();
  return query && '?' + query;
}

const SIGN_IN = 'Your login seems to have expired. Reload the page to sign in again.';

/** @type {(message: string, status: number) => Error & {status: number}} */
const failure = (message, status) => Object.assign(new Error(message), {status});

/** @type {(path: string) => URL} */
function urlOf(path) {
  const url = new URL(path, import.meta.url);
  url.username = url.password = ''; // fetch refuses a URL with credentials; the browser still sends them
  return url;
}

/**
 * Reports whether a proxy answered with its login. The handler never answers with 401, a redirect or HTML.
 * The HTML of other statuses, such as 502, is a proxy's error page.
 * @param {Response} response an answer that is not the expected JSON
 * @returns {boolean}
 */
function isLogin(response) {
  const html = response.headers.get('Content-Type')?.includes('html') ?? false;
  return response.status === 401 || (html && (response.ok || response.redirected || response.status === 403));
}

/**
 * Reports whether requests are redirected. To a script, a redirect to a login on another host looks like a
 * network error, unless it asks again without following it.
 * @returns {Promise<boolean>}
 */
const isRedirected = () => fetch(urlOf('api/status'), {redirect: 'manual', signal: AbortSignal.timeout(2000)})
  .then(response => response.type === 'opaqueredirect', () => false);

// request returns the JSON of an answer. Its errors have the HTTP status, which is 0 if there was no answer and
// 401 if the user must sign in. If the caller's signal aborts it, the error is the signal's reason.
async function request(path, options, timeout, signal) {
  const signals = [AbortSignal.timeout(timeout), signal].filter(Boolean);
  let response;
  try {
    response = await fetch(urlOf(path), {...options, signal: signal ? AbortSignal.any(signals) : signals[0]});
  } catch (err) {
    signal?.throwIfAborted();
    if (err instanceof TypeError && await isRedirected()) throw failure(SIGN_IN, 401);
    throw failure('The server does not answer.', 0);
  }

  const body = await response.json().catch(() => null);
  signal?.throwIfAborted();
  if (response.ok && body) return body;
  if (isLogin(response)) throw failure(SIGN_IN, 401);
  throw failure(body?.error ?? `Unexpected answer from the server (HTTP ${response.status}).`, response.status);
}

export const get = (view, params, signal, headers) => request('api/' + view + queryString(params), {headers}, 10_000, signal);

/**
 * Performs an action and returns the answer. It waits a little longer than the server allows the action.
 * @param {string} action such as "queue.pause"
 * @param {Object} body
 * @returns {Promise<object>}
 */
export function post(action, body) {
  const options = {method: 'POST', headers: {'Content-Type': 'application/json'}, body: JSON.stringify(body)};
  const bulk = /^(tasks|runs)\./.test(action);
  return request('action/' + action, options, bulk ? 610_000 : 30_000);
}
