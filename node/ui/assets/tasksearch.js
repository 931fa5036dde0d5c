// The search of a queue's page. It runs once for each filter: a refresh reads only the tasks that it has found.
//
// The filter is in the route, whose fragment the browser sends to no server.
import {get} from './api.js';
import {getPart, Scan} from './scan.js';
import {hrefWith, route, state} from './state.js';

/**
 * @typedef {Object} Filter
 * @property {string} queue
 * @property {string} [state]
 * @property {import('./scan.js').Texts} texts only those that are not empty
 *
 * @typedef {Object} Search
 * @property {Filter} filter
 * @property {number} changes state.taskChanges when it began
 * @property {boolean} values whether the user could read values then
 * @property {boolean} repeated it follows an action, and was not submitted by the user
 * @property {Scan} listing finds the rows of one page
 * @property {string} page the order and the cursor of that page
 * @property {Object[]} found the rows as the listing saw them
 * @property {Map<string, Object|null>} current the rows as they are now, by ID; null if one no longer matches
 * @property {string} [next] the cursor of the next page
 * @property {boolean} [byID] the key is a task's ID, so it selects nothing as a key
 * @property {boolean} [trimmed] the key was typed with spaces around it
 * @property {Scan} [counting] counts the matches, if one page does not hold them all
 * @property {number} [matches] set only once all are counted
 * @property {string[]} [seen] names the matches that were counted, for an action on them
 * @property {boolean} [onePage] the listing has gone through the whole queue
 * @property {Scan} [auditing] counts the finished tasks whose payloads could not be searched
 * @property {number} [unsearched] set only once all those are counted
 */

const PAGE_ROWS = 25;

const UNFINISHED = ['ready', 'running', 'scheduled', 'retry', 'waiting'];

/**
 * The tabs that span several states. Counted errors link to them, because a failing task keeps changing its state.
 * @type {Map<string, {label: string, states: string[]}>}
 */
export const stateGroups = new Map([
  ['unfinished', {label: 'Unfinished', states: UNFINISHED}],
  ['unresolved', {label: 'Dead or unfinished', states: ['dead', ...UNFINISHED]}],
]);

/** @type {(tab?: string) => string[]|string|undefined} */
export const statesOf = tab => stateGroups.get(tab)?.states ?? tab;

/** @type {Search|null} */
let search = null;

/**
 * filterOf returns the filter in the parameters of a queue's page.
 * @param {Object<string, string>} params
 * @returns {Filter}
 */
export function filterOf({name, state: tab, text, error, exact, payload}) {
  const texts = Object.fromEntries(Object.entries({key: text, error, exact: error && exact, payload}).filter(([, value]) => value));
  return {queue: name, state: tab || undefined, texts};
}

/** @type {(filter: Filter) => boolean} */
export const hasTexts = filter => Object.keys(filter.texts).length > 0;

/** @type {(a: Filter, b: Filter) => boolean} */
export const sameFilter = (a, b) => JSON.stringify(a) === JSON.stringify(b);

/** forgetSearch stops the search, so that the next call of searchFor starts it again. */
export function forgetSearch() {
  search?.listing.cancel();
  search?.counting?.cancel();
  search?.auditing?.cancel();
  search = null;
}

// A finished search is kept for the way back from a task's page.
addEventListener('hashchange', () => {
  const {name, params} = route(), finished = search?.listing.status === 'done' && search.counting?.status !== 'running';
  const keep = name === 'task' ? finished : name === 'queue' && search && sameFilter(search.filter, filterOf(params));
  if (!keep) forgetSearch();
});

/**
 * searchFor returns the search for the parameters of the current route, and starts what is missing of it.
 * @param {Object<string, string>} params
 * @returns {Search}
 */
export function searchFor(params) {
  const filter = filterOf(params), {order = 'newest', after} = params, page = JSON.stringify([order, after]);
  const repeated = Boolean(search) && sameFilter(search.filter, filter);
  const changes = state.taskChanges, values = state.status.read_values;
  if (!repeated || search.changes !== changes || search.values !== values) {
    forgetSearch();
    search = {filter, repeated, changes, values};
  }

  if (search.page !== page) {
    const s = search;
    s.listing?.cancel();
    Object.assign(s, {page, found: [], current: new Map(), next: undefined, onePage: false});
    s.listing = new Scan(scan => list(s, scan, order, after));
  }
  return search;
}

/**
 * list finds one page of rows, and then has the matches and the tasks without payloads counted.
 * @param {Search} s
 * @param {Scan} scan
 * @param {string} order
 * @param {string} [after]
 */
async function list(s, scan, order, after) {
  await findRows(s, scan, order, after);

  // A pasted key often has a space at its end. The route then gets the trimmed key, so the field shows what matched.
  // A purge of the key with the space must not lead on to the tasks of another key.
  const {key} = s.filter.texts, trimmed = key?.trim(), unknown = !after && !s.repeated && s.found.length === 0;
  if (unknown && trimmed && trimmed !== key && sameFilter(s.filter, filterOf(route().params))) {
    history.replaceState(null, '', hrefWith({text: trimmed}));
    Object.assign(s, {filter: filterOf(route().params), trimmed: true});
    scan.examined = 0;
    await findRows(s, scan, order, after);
  }

  s.onePage = !after && !s.next;
  if (s.onePage) s.matches = s.found.length;
  else s.counting ??= new Scan(async counting => {
    ({tasks: s.matches, seen: s.seen} = await countTasks(s.filter, params => counting.part('count', params, s.filter.texts)));
  });

  if (s.filter.texts.payload && !s.byID) {
    s.auditing ??= new Scan(async auditing => {
      s.unsearched = (await countTasks(s.filter, params => auditing.part('unsearched', params, s.filter.texts))).tasks;
    });
  }
}

/**
 * @param {Search} s
 * @param {Scan} scan
 * @param {string} order
 * @param {string} [after]
 */
async function findRows(s, scan, order, after) {
  const {queue, state: tab, texts} = s.filter;
  do {
    const limit = PAGE_ROWS - s.found.length;
    const part = await scan.part('search', {queue, state: statesOf(tab), order, after, limit}, texts);
    s.found.push(...part.rows ?? []);
    s.byID = part.by_id;
    s.next = after = part.next;
  } while (after && s.found.length < PAGE_ROWS);
}

/**
 * @typedef {{tasks: number, seen: string[]}} Count
 *
 * @param {{queue: string, state?: string}} filter
 * @param {(params: Object) => Promise<Object>} read reads one part
 * @returns {Promise<Count>}
 */
async function countTasks({queue, state: tab}, read) {
  const all = {tasks: 0, seen: []};
  let after;
  do {
    const part = await read({queue, state: statesOf(tab), after});
    all.tasks += part.tasks;
    if (part.seen) all.seen.push(part.seen);
    after = part.next;
  } while (after);
  return all;
}

/** @type {(queue: string, tab: string, signal: AbortSignal) => Promise<Count>} */
export const countTab = (queue, tab, signal) => countTasks({queue, state: tab}, params => get('identify', params, signal));

/**
 * refreshRows reads the tasks that the search has found again, by their IDs. After a failure they stay as they are,
 * unless the user may no longer see them.
 */
export async function refreshRows() {
  if (!search?.found.length) return;
  const {filter: {queue, state: tab, texts}, current} = search, ids = search.found.map(t => t.id);
  const part = await getPart('search', {queue, state: statesOf(tab), ids: ids.join()}, texts).catch(err => {
    if (err.status === 403 && search?.current === current) forgetSearch();
  });
  if (!part) return;

  // Large payloads can end the answer early, and it then says nothing about the other tasks.
  if (!part.next) ids.forEach(id => current.set(id, null));
  for (const t of part.rows ?? []) current.set(t.id, t);
}

/** @type {(s: Search) => Object[]} */
export const rowsOf = s => s.found.map(t => s.current.has(t.id) ? s.current.get(t.id) : t).filter(Boolean);
