import {action} from '../actions.js';
import {get} from '../api.js';
import {h} from '../dom.js';
import {href} from '../state.js';
import {badge, card, facts, stored, when} from '../widgets.js';

const tones = {running: 'accent', undoing: 'warn', done: 'good', stuck: 'bad'};
export const statusBadge = run => badge(run.status === 'running' && (run.awaits_signal || run.waits_until) ? 'waiting' : run.status, tones[run.status]);

export function steps(run) {
  const all = run.steps ?? [], at = run.status === 'done' ? all.length : run.status === 'undone' ? -1 : all.indexOf(run.step);
  return h('ol.steps', all.map((name, i) => h('li', {'aria-current': i === at && 'step'},
    i === at ? badge(`${run.undo ? '←' : '→'} ${name}`, tones[run.status]) : i < at ? badge(`✓ ${name}`, 'good') : badge(name))));
}

export function runActions(run) {
  const args = {name: run.saga, id: run.id};
  return [
    run.status === 'stuck' && action('Redrive', 'saga.redrive', args),
    run.awaits_signal && action('Signal', 'saga.signal', {...args, step: run.step},
      {title: `Signal step ${run.step} of run ${run.id}?`, text: 'A step takes only one signal.', fields: [['signal', 'Value (optional)', '']]}),
    run.can_abort && action('Abort', 'saga.abort', args,
      {danger: true, reason: true, title: `Abort run ${run.id}?`, text: 'Its steps are undone in reverse order.'}),
  ];
}

// overrides set a saga's guarantees aside, so only the page of a run offers them.
function overrides(run) {
  const args = {name: run.saga, id: run.id};
  return [
    run.can_skip && action('Skip step', 'saga.skip', {...args, step: run.step, undo: run.undo},
      {danger: true, title: `Skip ${run.undo ? 'the Undo of ' : ''}step ${run.step}?`, text: 'The run continues as if the call had succeeded.'}),
    !run.can_abort && !run.undo && run.status !== 'done' && action('Force undo', 'saga.undo', args,
      {danger: true, reason: true, title: `Undo run ${run.id} past its point of no return?`, text: 'The effects of steps without an Undo remain.'}),
  ];
}

export default {
  title: params => `Run ${params.id ?? ''}`,
  parent: 'sagas',
  load: ({name, id}) => get('run', {name, id}),
  tools: run => [...runActions(run), ...overrides(run)],
  view: run => [
    card('Steps', {}, h('div.padded', steps(run))),
    card('Details', {}, facts([
      ['Saga', h('a', {href: href('sagas', {name: run.saga})}, run.saga)], ['Status', statusBadge(run)],
      ['Waits for', run.awaits_signal && 'A signal'], ['Wait ends', run.waits_until && when(run.waits_until)],
      ['Deadline', run.deadline && when(run.deadline)], ['Skipped', run.skipped?.join(', ')],
      ['Point of no return', run.final], ['Failed attempts', run.failures],
      ['Started', when(run.started)], ['Updated', when(run.updated)], ['Error', run.error],
    ])),
    card('State', {}, stored(run.state)),
  ],
};
