// The charts of a queue, over five minutes, an hour or a day.
import {get} from './api.js';
import {chart} from './charts.js';
import {h} from './dom.js';
import {clock, compact, count, seconds} from './format.js';
import {state} from './state.js';
import {card, empty, recordedSince} from './widgets.js';

/**
 * @typedef {{t: number, ready: number, running: number, succeeded?: number, failed?: number,
 *   failed_attempts?: number}} Point
 * @typedef {{name: string, volatile?: boolean, points?: Point[]}} Queue
 * @typedef {{points?: Point[], from: number, to: number, step_ms: number, since?: string, continuous: boolean,
 *   succeeded?: number, failed?: number, failed_attempts?: number}} History
 */

// The points of five minutes come with the queue. The longer ranges are read from the view "history".
const RANGES = [['minutes', '5 min'], ['hour', '1 hour'], ['day', '1 day']];
const STORAGE_KEY = 'clatter-range', RELOAD_MS = 5000;

let range = storedRange();

/** @type {{key?: string, due?: number, history?: History, error?: Error}} */
let loaded = {};

/** @returns {string} the range that was last chosen in this tab */
function storedRange() {
  try {
    const stored = sessionStorage.getItem(STORAGE_KEY);
    if (RANGES.some(([id]) => id === stored)) return stored;
  } catch {} // storage is disabled
  return 'minutes';
}

/** @param {string} id */
function choose(id) {
  range = id;
  try {
    sessionStorage.setItem(STORAGE_KEY, id);
  } catch {} // the choice then lasts until the page is reloaded
  state.render();
}

/**
 * Reads the chosen range in the background, unless that was done a moment ago.
 * @param {string} name
 * @param {string} [kind]
 */
function loadHistory(name, kind) {
  const key = JSON.stringify([name, kind, range]);
  if (loaded.key !== key) loaded = {key, due: 0};
  const mine = loaded;
  if (performance.now() < mine.due) return;

  mine.due = Infinity;
  get('history', {name, kind, range})
    .then(history => Object.assign(mine, {history, error: null}), error => Object.assign(mine, {error}))
    .finally(() => {
      mine.due = performance.now() + RELOAD_MS;
      state.render();
    });
}

/**
 * Formats a rate. A few failures in five minutes must not be rounded to zero.
 * @param {number} n
 * @returns {string}
 */
const rate = n => n > 0 && n < 1 ? String(Number(n.toPrecision(2))) : compact(n);

/**
 * Draws the three charts. With a history, their figures are the peaks and totals of the whole range.
 * @param {Queue} queue
 * @param {History} [history]
 * @returns {object} a description for dom.js
 */
function charts(queue, history) {
  const points = (history ?? queue).points ?? [];
  const period = history && {from: history.from, to: history.to, step: history.step_ms};
  const peak = field => history && (points.length ? compact(Math.max(...points.map(p => p[field]))) : '–');
  const total = field => history && (history[field] == null ? '–' : count(history[field]));
  const line = (field, label, color, figure) => ({label, color, of: p => p[field], figure: figure(field)});

  const depths = {tall: true, period, unit: history && ' at most'};
  const rates = history ? {tall: true, period, unit: ' in total', format: n => `${rate(n)}/s`}
    : {tall: true, unit: '/s', format: rate};
  const attempts = {...rates};
  if (queue.volatile) attempts.none = 'not counted for volatile queues';

  return h('div.charts.fitted',
    chart('Depth', points, [line('ready', 'ready', 'c2', peak), line('running', 'running', 'c0', peak)], depths),
    chart('Throughput', points,
      [line('succeeded', 'done', 'c1', total), line('failed', 'failed', 'red', total)], rates),
    chart('Failed attempts', points, [line('failed_attempts', 'retried or not', 'c4', total)], attempts));
}

/**
 * Says who recorded a history, and since when.
 * @param {History} history
 * @returns {string}
 */
const origin = ({since}) =>
  since ? `Recorded by ${state.status.node} since ${clock(since)}` : `Not yet recorded by ${state.status.node}`;

/**
 * Explains the steps and the gaps of a history.
 * @param {History} history
 * @returns {object} a description for dom.js
 */
const explanation = ({step_ms: step, continuous}) => h('p.note.padded',
  `Each step shows the highest depth and the mean rates of ${seconds(step / 1000)}. Gray times were not recorded.`,
  !continuous && ' Without ui.Config.Record, recording stops 15 minutes after the last visit.');

/**
 * Returns the card with a queue's charts and the switch for their range.
 * @param {string} name
 * @param {Queue} data the answer of the view "queue"
 * @returns {object} a description for dom.js
 */
export function queueCharts(name, data) {
  const tools = h('div.ranges', {role: 'group', 'aria-label': 'Range of the charts'}, RANGES.map(([id, label]) =>
    h('button', {type: 'button', 'aria-pressed': String(id === range), onclick: () => choose(id)}, label)));
  const framed = (note, body) => card('Over time', {note, tools, kind: 'fill'}, body);
  if (range === 'minutes') return framed(`Charts ${recordedSince()}`, charts(data));

  loadHistory(name, data.volatile ? 'volatile' : undefined);
  const {history, error} = loaded;
  if (!history) return framed(null, h('div.charts.pending', empty(error?.message ?? 'Loading…')));
  const note = error ? `Not updated since ${clock(history.to)}. ${error.message}` : origin(history);
  return framed(note, [charts(data, history), explanation(history)]);
}
