import {get} from '../api.js';
import {age, count, nanos} from '../format.js';
import {card, mono, nodeChip, stats, table} from '../widgets.js';
import {ownerFlags, revoke} from './locks.js';

const mean = (total, n) => n ? nanos(total / n) : '–';
const owner = [['Node', o => [nodeChip(o.node), ' ', ownerFlags(o)]], ['Label', o => o.label], ['Session', o => mono(o.session)]];
const partial = (owners, total) => total > owners?.length && `The first ${count(owners.length)} of ${count(total)}`;

export default {
  title: params => params.name ?? 'Lock',
  parent: 'locks',
  load: ({name, kind}) => get('lock', {name, kind}),
  tools: (l, {kind}) => !kind && revoke(l),
  view: l => [
    stats([
      ['Holders', count(l.holding), l.permits ? `${count(l.permits)} permits` : l.delay_ns && `lock delay, ${nanos(l.delay_ns)} left`],
      ['Waiters', count(l.waiting)],
      ['Mean hold', mean(l.usage.held_ns, l.usage.holds), `${count(l.usage.holds)} ended`],
      ['Mean wait', mean(l.usage.waited_ns, l.usage.waits), `${count(l.usage.waits)} had to wait`],
      ['Lost', count(l.usage.lost), 'expired or revoked', l.usage.lost > 0 && 'warn'],
    ]),
    card('Holders', {note: partial(l.holders, l.holding)},
      table(l.holders, [...owner, ['Token', o => mono(o.token), 'num'], ['Held for', o => age(o.since), 'num']], {none: 'Nobody holds it.'})),
    card('Waiters, in order', {note: partial(l.waiters, l.waiting)},
      table(l.waiters, [['Place', (_, i) => i + 1], ...owner, ['Waiting for', o => age(o.since), 'num']], {none: 'Nobody is waiting.'})),
  ],
};
