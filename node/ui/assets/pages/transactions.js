import {get} from '../api.js';
import {h} from '../dom.js';
import {href} from '../state.js';
import {badge, card, mono, muted, nodeChip, notice, number, pager, table, when} from '../widgets.js';

function recovery(b) {
  if (b.foreign) return badge('foreign', 'bad');
  if (b.state === 'unknown') return badge('manual', 'bad');
  return b.error ? badge('failing', 'bad') : badge('waiting', 'warn');
}

const progress = d => d.lost ? Object.entries(d.lost).map(([name, why]) => h('div', badge('lost', 'bad'), ` ${name}: ${why}`)) : badge('committing', 'accent');

// all joins one list of each coordinator.
const all = (rows, list) => (rows ?? []).flatMap(c => (list(c) ?? []).map(item => ({...item, coordinator: c.name})));

export default {
  title: 'Transactions',
  icon: 'database',
  load: ({after}) => get('twophase', {after}),
  view: ({rows, next}) => [
    all(rows, c => c.report.unreachable).map(u => notice('bad', `${u.coordinator} cannot recover ${u.participant}.`, u.error)),
    card('Two-phase coordinators', {},
      table(rows, [
        ['Coordinator', c => h('span.name', c.name)],
        ['Recoverer', c => c.recoverer ? nodeChip(c.recoverer) : badge('none', 'bad')],
        ['Undecided', c => number(c.open), 'num'],
        ['Committing', c => number(c.committing), 'num'],
        ['In doubt', c => number((c.report.in_doubt?.length ?? 0) + c.report.omitted), 'num'],
      ], {key: c => c.name, none: 'No coordinator has run.'}),
      pager(next)),
    card('Branches in doubt', {note: 'As last reported. Finish foreign and manual ones in the database.'},
      table(all(rows, c => c.report.in_doubt), [
        ['Coordinator', b => b.coordinator],
        ['Participant', b => b.participant],
        ['Decision', b => b.state],
        ['Recovery', recovery],
        ['Branch', b => [mono(b.id), b.error && h('div', muted(b.error))], 'wide'],
      ], {key: b => b.id, none: 'No branch is in doubt.'})),
    card('Decided transactions', {note: 'If a branch is lost, repair the data and then delete the record.'},
      table(all(rows, c => c.decided), [
        ['Coordinator', d => d.coordinator],
        ['Record', d => h('a.name', {href: href('keys', {prefix: d.key.slice(0, -d.transaction.length), id: encodeURIComponent(d.key)})}, d.transaction)],
        ['Participants', d => (d.branches ?? []).map(b => b.participant).join(', ')],
        ['State', progress, 'wide'],
        ['Decided', d => when(d.at), 'num'],
      ], {key: d => d.key, none: 'All are complete.'})),
  ],
};
