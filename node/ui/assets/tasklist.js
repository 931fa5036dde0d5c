// The tasks of a queue, with actions on the selected ones or on all that match.
import {action} from './actions.js';
import {h} from './dom.js';
import {clip, nanos, plural} from './format.js';
import {stateBadge, taskActions} from './pages/task.js';
import {href, hrefWith, state} from './state.js';
import {actionColumn, card, empty, mono, muted, nodeChip, number, pager, search, table, tabs, when} from './widgets.js';

// The selected tasks by ID. They stay selected when newer ones push them off the page.
const selected = new Map();
addEventListener('hashchange', () => selected.clear());

function select(tasks, on) {
  for (const t of tasks) on ? selected.set(t.id, t) : selected.delete(t.id);
  state.render();
}

const unstarted = ['ready', 'scheduled', 'retry', 'waiting'];
const changes = [
  {label: 'Run', name: 'tasks.run', states: ['scheduled', 'retry'], text: 'Their delay or backoff ends now.'},
  {label: 'Redrive', name: 'tasks.redrive', states: ['dead', 'expired'], text: 'They run again with fresh attempts, even if their deadline has passed.'},
  {label: 'Cancel', name: 'tasks.cancel', states: [...unstarted, 'running'], danger: true, reason: true, text: 'They do not start again, and running handlers are told to stop.'},
  {label: 'Delete', name: 'tasks.delete', states: [...unstarted, 'done', 'discarded', 'succeeded', 'dead', 'expired', 'cancelled'], danger: true, text: 'They are deleted for good.'},
];

const onSelected = q => changes.map(c => {
  const ids = [...selected.values()].filter(t => c.states.includes(t.state)).map(t => t.id), label = `${c.label} ${plural(ids.length, 'task')}`;
  return ids.length > 0 && action(label, c.name, {name: q.name, tasks: {ids}}, {...c, title: `${label} of ${q.name}?`, then: () => selected.clear()});
});

function onMatching(q, rows, {state: tab, text: key}) {
  const args = {name: q.name}, letters = n => plural(n, 'dead letter');
  if (tab === 'dead') return q.dead > 0 && [
    action('Redrive all', 'queue.redrive', args, {
      title: `Redrive all dead letters of ${q.name}?`,
      text: `Up to ${letters(q.dead - q.expired)} will run again with fresh attempts. The search does not limit this. Tasks past their deadline or with a failed predecessor stay dead.`,
    }),
    action('Purge all', 'queue.purge', args, {danger: true, type: q.name, title: `Purge all dead letters of ${q.name}?`, text: `${letters(q.dead)} will be deleted for good. The search does not limit this.`}),
  ];
  const what = `all ${tab === 'scheduled' ? 'scheduled and retry' : tab} tasks${key ? ` with the key ${key}` : ''}`;
  return rows.length > 0 && rows[0].id !== key?.trim() && changes.map(c => c.states.includes(tab) &&
    action(`${c.label} all`, c.name, {...args, tasks: {state: tab, key}}, {...c, type: c.danger && q.name, title: `${c.label} ${what} of ${q.name}?`}));
}

const checkbox = t => state.status.operate &&
  h('input', {type: 'checkbox', checked: selected.has(t.id), 'aria-label': `Select task ${t.id}`, onchange: e => select([t], e.target.checked)});

export function taskList(q, tasks, params) {
  const rows = tasks.rows ?? [], oldest = params.order === 'oldest', some = selected.size > 0;
  for (const t of rows) if (selected.has(t.id)) selected.set(t.id, t);
  const tools = [
    some ? onSelected(q) : onMatching(q, rows, params),
    state.status.operate && (some || rows.length > 0) &&
      h('button', {key: 'select', type: 'button', onclick: () => select(some ? [...selected.values()] : rows, !some)}, some ? 'Select none' : 'Select page'),
    h('a.button', {href: hrefWith({order: oldest ? null : 'oldest', after: null})}, oldest ? 'Show newest' : 'Show oldest'),
    search('text', 'Task ID or key'),
  ];
  return card('Tasks', {note: (tasks.newest ?? !oldest) ? 'The newest first' : 'The oldest first', tools},
    tabs('state', [['', 'All'], ['ready', 'Ready', q.ready], ['running', 'Running', q.running], ['scheduled', 'Scheduled', q.scheduled], ['retry', 'Retry', q.retry],
      ['waiting', 'Waiting', q.waiting], ['succeeded', 'Done', q.done], ['dead', 'Dead letters', q.dead], ['expired', 'Expired', q.expired], ['cancelled', 'Cancelled']]),
    tasks.error ? empty(tasks.error.message) : table(rows, [
      ['Task', t => h('span.pick', checkbox(t), h('a.mono', {href: href('task', {queue: q.name, id: t.id})}, t.id))],
      ['State', t => stateBadge(t.state)],
      ['Attempts', t => number(t.attempts), 'num'],
      ['Node', t => nodeChip(t.node)],
      ['Key', t => t.order_key ?? t.unique_key ?? t.fair_key ?? muted('–')],
      ['Submitted', t => when(t.submitted)],
      ['Run time', t => t.run_time_ns ? nanos(t.run_time_ns) : muted('–')],
      ['Details', t => [t.payload && h('div', mono(clip(t.payload.text, 90))), muted(clip(t.err ?? t.why ?? '', 90))], 'wide'],
      actionColumn(taskActions),
    ], {key: t => t.id, none: tasks.next ? 'No match so far. The next page continues the search.' : 'No task matches.'}),
    pager(tasks.next));
}
