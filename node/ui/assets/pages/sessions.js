import {action} from '../actions.js';
import {get} from '../api.js';
import {h} from '../dom.js';
import {count, nanos} from '../format.js';
import {actionColumn, badge, card, meter, mono, muted, nodeChip, number, pager, table, when} from '../widgets.js';

const close = s => !s.ending && action('Close session', 'session.close', {id: s.id}, {
  danger: true, reason: true, title: `Close session ${s.id} of ${s.node}?`,
  text: 'The node loses the locks, leaderships, claimed tasks and ephemeral keys of this session.',
});

export default {
  title: 'Sessions',
  icon: 'clock',
  load: ({after}) => get('sessions', {after}),
  view: data => card('Open sessions', {note: `${count(data.total)} open, the oldest first`},
    table(data.rows, [
      ['Session', s => mono(s.id)],
      ['Node', s => nodeChip(s.node)],
      ['State', s => s.ending ? [badge('closing', 'warn'), ' ', muted(s.ending)] : s.suspended ? badge('suspended', 'warn') : badge('open', 'good')],
      ['Lease left', s => h('div.inline', meter(s.left_ns, s.ttl_ns, 'Lease left'), nanos(s.left_ns))],
      ['TTL', s => nanos(s.ttl_ns), 'num'],
      ['Holds', s => number(s.holds), 'num'],
      ['Waits', s => number(s.waits), 'num'],
      ['Opened', s => when(s.since), 'num'],
      actionColumn(close),
    ], {key: s => s.id, none: 'No session is open.'}),
    pager(data.next)),
};
