import {action} from '../actions.js';
import {get} from '../api.js';
import {h} from '../dom.js';
import {age, clock, count, nanos, plural, seconds} from '../format.js';
import {state} from '../state.js';
import {badge, card, empty, facts, mono, muted, nodeChip, nodeColor, pager, recordedSince, search, table} from '../widgets.js';
import {inOrder} from './locks.js';

const end = term => term.until ? Date.parse(term.until) : state.now;

// timeline draws the terms to scale, so a time without a leader is a gap.
function timeline(history) {
  const from = Date.parse(history.at(-1).since), x = t => 100 * (t - from) / Math.max(state.now - from, 1);
  return h('div.timeline', h('svg', {role: 'img', 'aria-label': 'The terms over time, as in the history below'}, history.map(term => {
    const left = x(Date.parse(term.since)), width = Math.max(x(end(term)) - left, 0.3);
    return h('svg', {key: term.epoch, class: nodeColor(term.leader), x: `${left}%`, width: `${width}%`},
      h('rect', {width: '100%', height: '100%', rx: 5}, h('title', `${term.leader}, epoch ${term.epoch}`)), width > 4 && h('text', {x: 8, y: 19}, term.leader));
  })), h('div.axis', h('span', clock(from)), h('span', 'now')));
}

const historyTable = history => h('details', h('summary', `History: ${plural(history.length, 'term')}`), table(history, [
  ['Leader', t => nodeChip(t.leader)],
  ['Epoch', t => mono(t.epoch)],
  ['From', t => clock(t.since)],
  ['Duration', t => seconds(Math.max(end(t) - Date.parse(t.since), 0) / 1000)],
  ['Outcome', t => [
    !t.until ? badge('leading', 'good') : t.lost ? badge('lost', 'warn') : badge('ended'),
    t.missed && muted(` then ${plural(t.missed, 'short term')} between two samples`),
  ]],
], {key: t => t.epoch}));

function election(e) {
  const others = [...new Set((e.candidates ?? []).map(c => c.node))].filter(node => node !== e.leader).sort();
  const transfer = node => h('span', {key: node}, action(`Transfer to ${node}`, 'election.transfer', {name: e.name, node},
    {title: `Transfer ${e.name} to ${node}?`, text: `The leader's context ends, and ${node} leads once it has resigned.`}));
  return card(e.name, {tools: state.status.operate && others.map(transfer)},
    facts([
      ['Leader', e.leader ? [nodeChip(e.leader), muted(` for ${age(e.since)}`)] : badge('no leader', 'warn')],
      ['Epoch', mono(e.epoch)],
      ['Candidates, in order', inOrder(e.candidates, e.waiting)],
      ['Changes', [count(e.changes), e.lost > 0 && muted(` (${count(e.lost)} lost)`)]],
      ['Without a leader', nanos(e.vacant_ns)],
      ['Announced', e.announced && mono(e.announced.text + (e.announced.truncated ? '…' : ''))],
    ]),
    e.history && [timeline(e.history), historyTable(e.history)]);
}

export default {
  title: 'Elections',
  icon: 'crown',
  load: ({prefix, after}) => get('elections', {prefix, after}),
  view: data => [
    h('div.bar', h('p.note', `${plural(data.total ?? 0, 'election')}. History ${recordedSince()}.`), search('prefix', 'Name begins with')),
    data.rows?.map(election) ?? h('div.card', empty('No elections.')),
    pager(data.next),
  ],
};
