import {action} from '../actions.js';
import {get} from '../api.js';
import {h} from '../dom.js';
import {href} from '../state.js';
import {badge, card, facts, stored, when} from '../widgets.js';

const tones = {running: 'accent', undoing: 'warn', done: 'good', stuck: 'bad'};
export const statusBadge = run => badge(run.status, tones[run.status]);

export function steps(run) {
  const all = run.steps ?? [], at = run.status === 'done' ? all.length : run.status === 'undone' ? -1 : all.indexOf(run.step);
  return h('ol.steps', all.map((name, i) => h('li', {'aria-current': i === at && 'step'},
    i === at ? badge(`${run.undo ? '←' : '→'} ${name}`, tones[run.status]) : i < at ? badge(`✓ ${name}`, 'good') : badge(name))));
}

export function runActions(run) {
  const args = {name: run.saga, id: run.id};
  return [
    run.status === 'stuck' && action('Redrive', 'saga.redrive', args),
    run.can_abort && action('Abort', 'saga.abort', args, {danger: true, reason: true, title: `Abort run ${run.id}?`, text: 'Its steps are undone in reverse order.'}),
  ];
}

export default {
  title: params => `Run ${params.id ?? ''}`,
  parent: 'sagas',
  load: ({name, id}) => get('run', {name, id}),
  tools: runActions,
  view: run => [
    card('Steps', {}, h('div.padded', steps(run))),
    card('Details', {}, facts([
      ['Saga', h('a', {href: href('sagas', {name: run.saga})}, run.saga)], ['Status', statusBadge(run)],
      ['Point of no return', run.final], ['Failed attempts', run.failures], ['Started', when(run.started)], ['Updated', when(run.updated)], ['Error', run.error],
    ])),
    card('State', {}, stored(run.state)),
  ],
};
