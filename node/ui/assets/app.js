// The shell: navigation, routing and the loop that keeps the current page up to date.
//
// A page is a module in pages/ whose default export has:
//   title      its name, or a function of the route's parameters
//   icon       its icon in the navigation; a page without one names its "parent" instead
//   load       async (params) => data
//   view       (data, params) => descriptions for dom.js
//   tools      optional (data, params) => buttons beside the title
import {get} from './api.js';
import {h, patch, visible} from './dom.js';
import {clock, plural} from './format.js';
import {icon} from './icons.js';
import {watchingButtons} from './misclicks.js';
import {href, route, state} from './state.js';
import {badge, empty, notice} from './widgets.js';

import overview from './pages/overview.js';
import locks from './pages/locks.js';
import lock from './pages/lock.js';
import elections from './pages/elections.js';
import sessions from './pages/sessions.js';
import queues from './pages/queues.js';
import queue from './pages/queue.js';
import task from './pages/task.js';
import schedule from './pages/schedule.js';
import sagas from './pages/sagas.js';
import run from './pages/run.js';
import transactions from './pages/transactions.js';
import services from './pages/services.js';
import service from './pages/service.js';
import shards from './pages/shards.js';
import shardgroup from './pages/shardgroup.js';
import sites from './pages/sites.js';
import keys from './pages/keys.js';
import counters from './pages/counters.js';
import limiters from './pages/limiters.js';
import limiter from './pages/limiter.js';
import events from './pages/events.js';

const pages = new Map(Object.entries({
  overview, locks, lock, elections, sessions, queues, queue, task, schedule, shards, shardgroup,
  sagas, run, transactions, services, service, sites, keys, counters, limiters, limiter, events,
}));
const missing = {title: 'Page not found', load: async () => ({}), view: () => empty('Choose a page from the navigation.')};
const INTERVAL = 1000, MAX_REST = 10_000;

let shown = {}; // the route on the screen, with its data or error
let paused = false, timer, generation = 0;

// A route's subject is what its page is about. Other parameters only filter, so the old content
// stays on the screen while the new one loads.
const subject = ({name, params}) => JSON.stringify(pages.get(name)?.parent ? [name, params.name, params.queue, params.id, params.kind] : [name]);

// refresh reads the status and the page's data. A search that takes long also takes the cluster
// long, so a routine refresh leaves the data alone for five times as long as it took to read.
async function refresh(routine) {
  clearTimeout(timer);
  const mine = ++generation, current = route(), page = pages.get(current.name) ?? missing;
  if (shown.subject !== subject(current)) {
    const first = !shown.page;
    shown = {subject: subject(current), page, ...current};
    render();
    document.querySelector('.sidebar [aria-current]')?.scrollIntoView({block: 'nearest', inline: 'center'}); // on a phone
    if (!first) {
      scrollTo(0, 0);
      document.querySelector('h1').focus({preventScroll: true});
    }
  }
  const status = get('status').then(s => {
    if (state.status?.read_values && !s.read_values) shown.data = null; // it may have values
    Object.assign(state, {status: s, now: Date.parse(s.time), offline: null});
  }, err => { state.offline = err; });
  const slow = setTimeout(render, INTERVAL); // a lost quorum shows even while the page's data does not come
  const began = performance.now(), rested = routine !== true || !(began < shown.restUntil);
  const loaded = data => ({data, error: null, restUntil: data.stale ? 0 : began + Math.min(5 * (performance.now() - began), MAX_REST)});
  const [result] = await Promise.all([rested ? page.load(current.params).then(loaded, error => ({error})) : {}, status]);
  clearTimeout(slow);
  if (mine !== generation) return;
  if ([403, 404].includes(result.error?.status)) result.data = null;
  Object.assign(shown, current, result);
  if (!paused && !document.hidden) timer = setTimeout(refresh, INTERVAL, true);
  render();
}

function notices() {
  const {status: s, offline} = state;
  if (offline?.status === 403) return notice('bad', 'Access refused.', offline.message);
  if (offline) return notice('bad', 'Disconnected.', offline.message, s && ` This page shows the state at ${clock(s.time)}.`);
  if (!s) return null;
  return [
    !s.quorum && notice('bad', 'No quorum.',
      `${s.node} is not in touch with a leader, so calls wait. ` +
        'Unless an election ends this within seconds, a majority of the voters is out of reach. ' +
        `This page shows what ${s.node} knows, which may be out of date.`,
      s.last_quorum && ` The quorum was last seen at ${clock(s.last_quorum)}.`),
    s.quorum && shown.data?.stale && notice('warn', 'Out of date.', 'The leader did not answer in time. This page shows an older state.'),
    s.disk_full && notice('bad', 'Disk full.', `Writes on ${s.node} wait for space.`),
    !s.disk_full && s.storage_blocked && notice('bad', 'Storage blocked.', `${s.node} retries until the cause is gone: ${s.storage_blocked}`),
    s.err && notice('bad', 'Replica stopped.', s.err),
    shown.error && notice('warn', shown.error.status === 404 ? 'Not found.' : 'Cannot load this page.', shown.error.message),
  ];
}

function health(s) {
  if (state.offline) return badge(state.offline.status === 403 ? 'Access refused' : 'Disconnected', 'bad');
  if (!s.quorum) return badge('No quorum', 'bad');
  return s.tolerates ? badge(`Quorum · tolerates ${plural(s.tolerates, 'failure')}`, 'good') : badge('Quorum · no failure tolerated', 'warn');
}

// Storage may be disabled; the choice then lasts until the page is closed.
function chooseTheme(theme) {
  try {
    if (theme) localStorage.setItem('clatter-theme', theme);
    else theme = localStorage.getItem('clatter-theme');
  } catch {}
  if (theme) document.documentElement.dataset.theme = theme;
}

function toggleTheme() {
  const current = document.documentElement.dataset.theme ?? (matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light');
  chooseTheme(current === 'dark' ? 'light' : 'dark');
}

function togglePause() {
  paused = !paused;
  refresh();
}

const render = () => watchingButtons(draw);

function draw() {
  const {page, name, params, data} = shown, s = state.status, ready = s && data;
  const title = typeof page.title === 'function' ? page.title(params) : page.title;
  document.title = visible([s && !s.quorum && 'No quorum', title, s?.cluster, 'clatter'].filter(Boolean).join(' · '));
  patch(document.getElementById('app'),
    h('button.skip', {onclick: () => document.querySelector('h1').focus()}, 'Skip to content'),
    h('aside.sidebar',
      h('a.brand', {href: href('overview')},
        h('img', {src: new URL('icon.svg', import.meta.url).href, alt: ''}),
        h('span', h('strong', 'clatter'), h('span.note', s?.cluster && `cluster ${s.cluster}`))),
      h('nav', {'aria-label': 'Main'}, [...pages].filter(([, p]) => p.icon).map(([id, p]) =>
        h('a', {href: href(id), 'aria-current': id === (page.parent ?? name) && 'page'}, icon(p.icon), p.title))),
      h('div.settings',
        s && h('p.note', !s.operate && [badge('read-only'), h('br')], `Served by ${s.node}`),
        h('button', {id: 'pause', onclick: togglePause, 'aria-label': paused ? 'Resume live updates' : 'Pause live updates'},
          icon(paused ? 'play' : 'pause'), paused ? 'Paused' : 'Live'),
        h('button', {id: 'theme', onclick: toggleTheme, 'aria-label': 'Switch between light and dark', title: 'Light or dark'}, icon('contrast')))),
    h('main', {'data-page': ready && name},
      h('header.title',
        h('div', page.parent && h('a.crumb', {href: href(page.parent)}, pages.get(page.parent).title), h('h1', {tabindex: -1}, title)),
        h('div.tools', ready && page.tools?.(data, params), s && health(s))),
      notices(),
      h('div.page', {key: shown.subject}, ready ? page.view(data, params) : !shown.error && !state.offline && empty('Loading…'))));
}

Object.assign(state, {refresh, render});
addEventListener('hashchange', refresh);
document.addEventListener('visibilitychange', () => document.hidden || paused || refresh());
document.addEventListener('keydown', e => {
  const field = document.querySelector('.search input');
  if (e.key === '/' && field && !e.target.matches('input') && !e.ctrlKey && !e.metaKey) {
    e.preventDefault();
    field.focus();
  }
});
chooseTheme();
refresh();
