// Requests to the handler. Paths are relative to this file, so they work below any prefix.

export function queryString(params) {
  const query = new URLSearchParams(Object.entries(params ?? {}).filter(([, v]) => v != null && v !== '' && v !== false)).toString();
  return query && '?' + query;
}

async function request(path, options, timeout) {
  const url = new URL(path, import.meta.url);
  url.username = url.password = ''; // fetch refuses a URL with credentials; the browser still sends them
  let response;
  try {
    response = await fetch(url, {...options, signal: AbortSignal.timeout(timeout)});
  } catch {
    throw Object.assign(new Error('The server does not answer.'), {status: 0});
  }
  const body = await response.json().catch(() => null);
  if (response.ok && body) return body;
  throw Object.assign(new Error(body?.error ?? `Unexpected answer from the server (HTTP ${response.status}).`), {status: response.status});
}

export const get = (view, params) => request('api/' + view + queryString(params), {}, 10_000);

export const post = (action, args) =>
  request('action/' + action, {method: 'POST', headers: {'Content-Type': 'application/json'}, body: JSON.stringify(args)}, 30_000);
