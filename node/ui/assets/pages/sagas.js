import {action} from '../actions.js';
import {get} from '../api.js';
import {h} from '../dom.js';
import {clipMiddle, count, plural} from '../format.js';
import {href} from '../state.js';
import {actionColumn, badge, card, muted, number, pager, search, table, tabs, when} from '../widgets.js';
import {runActions, statusBadge, steps} from './run.js';

/** @param {string} name of a saga */
function redriveAll(name) {
  const prepare = async signal => {
    const runs = [];
    let after;
    do {
      const page = await get('runs', {name, status: 'stuck', after}, signal);
      runs.push(...(page.rows ?? []).map(run => run.id));
      after = page.next;
    } while (after);

    if (runs.length === 0) return {text: 'There are none any more.'};
    return {text: `This applies to ${plural(runs.length, 'run')}, and to no later ones. Each continues in the direction that it had.`, args: {runs}};
  };
  return action('Redrive all', 'runs.redrive', {name}, {title: `Redrive all stuck runs of ${name}?`, prepare});
}

function sagaTable({rows, next}, selected, from, id) {
  return card('Sagas', {}, table(rows, [
    ['Saga', s => h('a.name', {href: href('sagas', {name: s.name, from, id}), 'aria-current': s.name === selected && 'true'}, s.name)],
    ['Active runs', s => number(s.active), 'num'],
    ['Stuck', s => s.stuck
      ? h('a.badge.bad', {href: href('sagas', {name: s.name, status: 'stuck', from})}, count(s.stuck), s.more_stuck && '+')
      : number(0), 'num'],
    ['Workers', s => s.workers || !s.active ? number(s.workers) : badge('none', 'warn'), 'num'],
    actionColumn(s => s.stuck > 0 && redriveAll(s.name)),
  ], {key: s => s.name, none: 'No saga has runs.'}),
  (from || next) && h('nav.pager', {'aria-label': 'Pages of sagas'},
    from && h('a.button', {href: href('sagas')}, 'First sagas'), next && h('a.button', {href: href('sagas', {from: next})}, 'Next sagas')));
}

/**
 * Says which runs are listed, and what it means if there are none.
 * @param {{id?: string, status?: string}} params
 * @returns {{searching?: boolean, note: string, none: string}}
 */
function scope({id, status}) {
  const kept = 'Finished runs are kept for Config.Retain, by default an hour.';
  if (id?.trim()) return {searching: true, note: 'In any status, by ID', none: `No ID begins with that. ${kept}`};
  return {note: status === 'finished' ? `By ID. ${kept}` : 'By ID', none: 'No such runs.'};
}

const runTable = (name, runs, {searching, note, none}) => card(`Runs of ${name}`, {note, tools: search('id', 'Run ID begins with')},
  !searching && tabs('status', [['', 'Unfinished'], ['stuck', 'Stuck'], ['finished', 'Finished']]),
  table(runs.rows, [
    ['Run', r => h('a.name', {href: href('run', {name, id: r.id})}, r.id)],
    ['Status', statusBadge],
    ['Steps', steps],
    ['Updated', r => when(r.updated)],
    ['Error', r => muted(clipMiddle(r.error, 90)), 'wide'],
    actionColumn(runActions),
  ], {key: r => r.id, none}),
  pager(runs.next));

export default {
  title: 'Sagas',
  icon: 'steps',
  async load({name, from, status, id, after}) {
    const sagas = await get('sagas', {after: from});
    name ??= sagas.rows?.[0]?.name;
    return {sagas, name, runs: name && await get('runs', {name, status, id, after})};
  },
  view: ({sagas, name, runs}, params) =>
    [sagaTable(sagas, name, params.from, params.id), runs && runTable(name, runs, scope(params))],
};
