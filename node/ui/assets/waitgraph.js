// The wait graph: each contended lock with its queue on the left and its holders on the right.
// An owner is a session, so one that holds a lock while it waits for another appears on both sides.
import {h} from './dom.js';
import {clip} from './format.js';
import {href, isHiddenLock} from './state.js';
import {empty, nodeColor} from './widgets.js';

const ROW = 44, BOX = 32;

// A column is [x, width, characters of its label].
const wide = {width: 900, details: true, columns: {waiter: [1, 180, 10], lock: [385, 220, 20], holder: [719, 180, 10]}};
const narrow = {width: 400, columns: {waiter: [1, 66, 6], lock: [177, 126, 15], holder: [333, 66, 6]}};

let rows = 0; // it only grows, so that the buttons below the graph stay where they are

export function waitGraph(locks, kind) {
  if (!locks.length && !rows) return empty('Nobody is waiting.');
  const {width: total, details, columns} = matchMedia('(max-width: 50rem)').matches ? narrow : wide;
  const sessions = list => [...new Map(locks.flatMap(l => l[list] ?? []).map(o => [o.session, o])).values()]
    .sort((a, b) => a.node.localeCompare(b.node) || a.session.localeCompare(b.session));
  const waiters = sessions('waiters').slice(0, 12), holders = sessions('holders').slice(0, 12);
  locks = locks.toSorted((a, b) => a.name.localeCompare(b.name));
  rows = Math.max(rows, waiters.length, locks.length, holders.length, 4);
  const height = rows * ROW + 26;
  const y = (i, list) => Math.round(26 + (height - 26) * (i + 0.5) / list.length);

  // edge joins two columns. A waiter's edge carries its place in the queue.
  const edge = (from, y1, to, y2, owner, place) => {
    const x1 = columns[from][0] + columns[from][1], x2 = columns[to][0] - 2, mid = (x1 + x2) / 2;
    const t = Math.max(0.1, 0.97 - 0.17 * place), ease = t * t * (3 - 2 * t),
      lx = (1 - t) ** 3 * x1 + 3 * t * (1 - t) * mid + t ** 3 * x2, ly = y1 + (y2 - y1) * ease;
    return h('g.edge', {class: `${nodeColor(owner.node)} ${from}`},
      h('path', {d: `M${x1} ${y1}C${mid} ${y1} ${mid} ${y2} ${x2} ${y2}`}),
      h('path.head', {d: `M${x2 + 1} ${y2}l-7 -4v8z`}),
      place && [h('circle', {cx: lx, cy: ly, r: 8}), h('text', {x: lx, y: ly + 3.5}, place)]);
  };
  const box = (column, cy, label, detail, color) => {
    const [x, width, most] = columns[column];
    const length = details && !color ? Math.min(most, Math.floor((width - 33 - 6.4 * detail.length) / 7.6)) : most; // beside the count of waiters
    return h('g.box', {class: color ?? 'lock', transform: `translate(${x} ${cy - BOX / 2})`},
      h('title', `${label} ${detail}`), h('rect', {width, height: BOX, rx: color ? BOX / 2 : 7}),
      h('text.name', {x: 14, y: 20.5}, clip(label, length)), details && h('text.detail', {x: width - 13, y: 20.5}, detail));
  };
  const owners = (column, list) => list.map((o, i) =>
    box(column, y(i, list), o.node, `session ${o.session.length > 5 ? '…' : ''}${o.session.slice(-5)}`, nodeColor(o.node)));
  const index = (list, owner) => list.findIndex(o => o.session === owner.session);

  return h('svg.waitgraph', {role: 'group', 'aria-label': 'Who waits for whom', viewBox: `0 0 ${total} ${height}`},
    Object.entries({waiter: 'Waiting', lock: kind === 'semaphore' ? 'Semaphore' : 'Lock', holder: 'Held by'}).map(([column, text]) =>
      h('text.heading', {x: columns[column][0] + columns[column][1] / 2, y: 14}, text)),
    locks.map((l, i) => [
      (l.waiters ?? []).map((w, place, all) => index(waiters, w) >= 0 && index(all, w) === place &&
        edge('waiter', y(index(waiters, w), waiters), 'lock', y(i, locks), w, place + 1)),
      (l.holders ?? []).map(o => index(holders, o) >= 0 && edge('lock', y(i, locks), 'holder', y(index(holders, o), holders), o)),
    ]),
    !locks.length && h('text.heading', {x: total / 2, y: height / 2 + 13}, 'Nobody is waiting.'),
    owners('waiter', waiters), owners('holder', holders),
    locks.map((l, i) => h('a', {key: l.name, href: !isHiddenLock(l.name) && href('lock', {name: l.name, kind})},
      box('lock', y(i, locks), l.name, `${l.waiting} waiting`))));
}
