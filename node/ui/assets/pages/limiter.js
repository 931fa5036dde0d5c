import {action} from '../actions.js';
import {get} from '../api.js';
import {h} from '../dom.js';
import {count} from '../format.js';
import {href} from '../state.js';
import {actionColumn, card, meter, mono, muted, number, pager, search, stats, stored, table} from '../widgets.js';

const keyTable = l => table(l.buckets, [
  ['Key', b => b.key ? mono(b.key) : muted('(empty)')],
  ['Free tokens', b => h('div.inline', meter(b.free, l.burst, 'Free tokens'), count(b.free))],
  ['Leased', b => number(b.leased), 'num'],
  actionColumn(b => action('Reset', 'limiter.reset', {name: l.name, id: b.key}, {title: `Reset key ${b.key}?`, text: 'It gets its whole burst again.'})),
], {key: b => `key ${b.key}`, none: 'No keys.'});

export default {
  title: ({name}) => name,
  parent: 'limiters',
  load: ({name, start, after}) => get('limiter', {name, start, after}),
  tools: ({name, rate_text}) => [
    action('Change limit', 'limiter.set', {name}, {
      title: `Change the limit of ${name}`, text: 'It applies on all nodes. Programs that use limit.Adopt undo it after a minute.',
      fields: [['rate', 'Rate', rate_text], ['burst', 'Burst (optional)', 'The number in the rate']],
    }),
    action('Delete', 'limiter.delete', {name}, {
      danger: true, title: `Delete limiter ${name}?`, text: 'Its next use sets the limit, and every key gets its whole burst again.',
      then: () => { location.href = href('limiters'); },
    }),
  ],
  view: l => [
    stats([['Rate', l.rate_text], ['Burst', count(l.burst)], ['Keys in use', count(l.keys)]]),
    card('Keys', {note: 'A key that is not listed has its whole burst.', tools: l.buckets && search('start', 'Start at key')},
      l.buckets ? keyTable(l) : stored(), pager(l.next)),
  ],
};
