import {action} from '../actions.js';
import {get} from '../api.js';
import {h} from '../dom.js';
import {bytes} from '../format.js';
import {icon} from '../icons.js';
import {hrefWith, state} from '../state.js';
import {badge, card, empty, facts, mono, muted, search, stored} from '../widgets.js';

const MAX_OPEN = 12; // each open directory is a request per second

// The open directories by id, the one opened first at the front, and where their pages begin.
const open = new Set(), cursors = new Map();

function toggle(id) {
  if (!open.delete(id)) open.add(id);
  for (const other of open) {
    if (open.size > MAX_OPEN && !id.startsWith(other)) open.delete(other);
  }
  state.refresh();
}

let revealed;

// reveal opens the directories above a key that a link has selected.
function reveal(id) {
  if (id === revealed) return;
  revealed = id;
  const parts = id?.split('%2F') ?? [];
  for (let i = 1; i < Math.min(parts.length, MAX_OPEN); i++) open.add(parts.slice(0, i).join('%2F') + '%2F');
}

function turn(id, after) {
  cursors.set(id, after);
  state.refresh();
}

async function loadLevel(id) {
  const level = {id, ...await get('keys', {prefix: id, after: cursors.get(id)})};
  await Promise.all((level.rows ?? []).filter(row => row.dir && open.has(row.id)).map(async row => {
    row.level = await loadLevel(row.id).catch(error => ({error}));
  }));
  return level;
}

function branch(level, selected) {
  if (level.error) return h('ul', h('li.note', level.error.message));
  const item = row => row.dir
    ? [h('button.entry', {'aria-expanded': String(Boolean(row.level)), onclick: () => toggle(row.id)},
        icon(row.level ? 'down' : 'right'), icon('folder'), h('span.name', row.name)),
      row.level && branch(row.level, selected)]
    : h('a.entry.leaf', {href: hrefWith({id: row.id}), 'aria-current': row.id === selected && 'true'},
      icon('key'), h('span.name', row.name), muted(bytes(row.bytes)));
  return h('ul', level.rows?.map(row => h('li', {key: row.id}, item(row))),
    (cursors.get(level.id) || level.next) && h('li.inline',
      cursors.get(level.id) && h('button', {key: 'first', onclick: () => turn(level.id, '')}, 'First keys'),
      level.next && h('button', {key: 'next', onclick: () => turn(level.id, level.next)}, 'Next keys')));
}

function detail(key) {
  if (!key || key.error) return card('Value', {}, empty(key?.error.message ?? 'Select a key.'));
  const remove = action('Delete', 'key.delete', {id: key.id, rev: key.rev}, {
    danger: true, title: `Delete ${key.key}?`, text: `This cannot be undone. It fails if the key has changed since revision ${key.rev}.`,
    then: () => history.replaceState(null, '', hrefWith({id: null})),
  });
  return card(key.key, {tools: remove, kind: 'sticky'},
    facts([
      ['Revision', mono(key.rev)], ['Created at revision', mono(key.created)], ['Size', bytes(key.bytes)],
      ['Ends with session', key.session && mono(key.session)], ['Format', key.value && badge(key.value.format)],
    ]),
    stored(key.value));
}

export default {
  title: 'Keys',
  icon: 'key',
  async load({prefix = '', id}) {
    reveal(id);
    const [root, key] = await Promise.all([loadLevel(encodeURIComponent(prefix)), id && get('key', {id}).catch(error => ({error}))]);
    return {root, key, stale: root.stale};
  },
  view: ({root, key}, {id}) => h('div.split.top',
    card('Tree', {tools: search('prefix', 'Key begins with')}, root.rows || cursors.get(root.id) ? h('div.tree', branch(root, id)) : empty('No keys.')),
    detail(key)),
};
