// The card that counts the errors of a queue's dead and retrying tasks. Counting reads the whole queue, so it happens
// only on request.
import {h} from './dom.js';
import {clipMiddle, clock, count, plural} from './format.js';
import {Scan, scanProgress} from './scan.js';
import {href, route, state} from './state.js';
import {card, muted, table} from './widgets.js';

/**
 * @typedef {{err: string, search: string, dead: number, retry: number}} ErrorRow
 *
 * @typedef {Object} Tally
 * @property {string} queue
 * @property {string[]} states those that had tasks; each takes one pass through the queue
 * @property {number} changes state.taskChanges when it began
 * @property {Map<string, ErrorRow>} rows by error
 * @property {number} other tasks whose errors are not in rows
 * @property {Scan} scan
 * @property {boolean} [expanded]
 */

const KEPT_ROWS = 1000, FIRST_ROWS = 5, SHOWN_ROWS = 100;

/** @type {Tally|null} */
let tally = null;

function forget() {
  tally?.scan.cancel();
  tally = null;
}

// A finished count is kept for the way back from a task's page.
addEventListener('hashchange', () => {
  const {name, params} = route();
  const keep = name === 'task' ? tally?.scan.status !== 'running' : name === 'queue' && params.name === tally?.queue;
  if (!keep) forget();
});

/** @param {Object} q the queue */
function start(q) {
  forget();
  const states = ['dead', 'retry'].filter(s => q[s] > 0);
  const t = {queue: q.name, states, changes: state.taskChanges, rows: new Map(), other: 0};
  t.scan = new Scan(async scan => {
    for (const taskState of states) {
      let after;
      do {
        const part = await scan.part('errors', {queue: q.name, state: taskState, after});
        add(t, taskState, part);
        after = part.next;
      } while (after);
    }
  });
  tally = t;
  state.render();
}

/**
 * @param {Tally} t
 * @param {'dead'|'retry'} taskState
 * @param {{errors?: {err: string, search: string, tasks: number}[], other: number}} part
 */
function add(t, taskState, part) {
  t.other += part.other;
  for (const {err, search, tasks} of part.errors ?? []) {
    if (!t.rows.has(err) && t.rows.size < KEPT_ROWS) t.rows.set(err, {err, search, dead: 0, retry: 0});
    const row = t.rows.get(err);
    if (!row) {
      t.other += tasks;
      continue;
    }
    row[taskState] += tasks;

    // The server compares only the errors of one part, so a later part may know a better text.
    const alsoFinds = other => other.err !== err && other.err.includes(row.search);
    if (search !== row.search && part.errors.some(alsoFinds)) row.search = search;
  }
}

/**
 * @param {Object} q the queue
 * @param {Tally} t
 */
function errorTable(q, t) {
  const tasks = row => row.dead + row.retry, all = [...t.rows.values()].sort((a, b) => tasks(b) - tasks(a));
  const shown = all.slice(0, t.expanded ? SHOWN_ROWS : FIRST_ROWS);
  const other = all.slice(shown.length).reduce((sum, row) => sum + tasks(row), t.other);

  // Without a text to search for, a link would lead to all tasks of the state.
  const link = (row, taskState, text) => !row.search || q.no_text_search ? text : h('a', {
    href: href('queue', {name: q.name, state: taskState, error: row.search}),
    onclick: () => document.querySelector('.card.tasks').scrollIntoView(),
  }, text);
  const cell = taskState => row => row[taskState] ? link(row, taskState, count(row[taskState])) : muted('0');
  const toggle = () => {
    t.expanded = !t.expanded;
    state.render();
  };

  return [
    (shown.length > 0 || t.scan.status === 'done') && table(shown, [
      ['Error', row => link(row, row.dead ? 'dead' : 'retry', clipMiddle(row.err, 200)), 'wide'],
      ['Dead', cell('dead'), 'num'],
      ['Retrying', cell('retry'), 'num'],
    ], {key: row => row.err, none: 'No task has an error.'}),
    (other > 0 || all.length > FIRST_ROWS) && h('div.outcome.last',
      h('span', other > 0 && `Other errors: ${plural(other, 'task')}.`),
      all.length > FIRST_ROWS &&
        h('button', {type: 'button', onclick: toggle}, t.expanded ? 'Show fewer' : 'Show more')),
  ];
}

/** @param {Tally} t */
function noteOf({scan, changes}) {
  if (scan.status === 'failed') return `The count failed, and is incomplete: ${scan.error}`;
  if (scan.status === 'cancelled') return `Stopped after ${plural(scan.examined, 'task')}; the count is incomplete.`;
  return `Counted at ${clock(scan.began)}${changes === state.taskChanges ? '' : ', before your last action'}`;
}

/**
 * errorCard returns the card, or nothing if no task has failed or the user may not read errors.
 * @param {Object} q the queue
 */
export function errorCard(q) {
  const t = tally?.queue === q.name && tally, running = t && t.scan.status === 'running';
  if (!state.status.read_values || (!t && q.dead + q.retry === 0)) return null;

  const note = t && !running ? noteOf(t) : `${count(q.dead)} dead, ${count(q.retry)} to retry`;
  const tools = running ? scanProgress(t.scan, 'Counting', q.kept * t.states.length) :
    h('button', {key: 'count', type: 'button', onclick: () => start(q)}, t ? 'Count again' : 'Count errors');
  return card('Errors', {note, tools, kind: 'errors'}, t && errorTable(q, t));
}
