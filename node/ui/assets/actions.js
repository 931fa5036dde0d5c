// Buttons that change the cluster, with their confirmation dialog and the message afterwards.
import {post} from './api.js';
import {h, patch} from './dom.js';
import {hasJustReplaced} from './misclicks.js';
import {state} from './state.js';
import {facts} from './widgets.js';

const dialog = document.getElementById('dialog'), toast = document.getElementById('toast');
let hideToast;
let counting; // cancels the "prepare" of the open dialog

// A question is about the page on which it was asked.
addEventListener('hashchange', () => dialog.close());
dialog.addEventListener('close', () => dialog.open || counting?.abort());

// The actions that have been sent, until the page shows their result.
const working = new Set();

// A button takes the place of its opposite, and so keeps the focus.
const OPPOSITES = new Map([
  ['queue.resume', 'queue.pause'], ['schedule.resume', 'schedule.pause'], ['shards.undrain', 'shards.drain'], ['shard.unpin', 'shard.pin'],
  ['fairkey.resume', 'fairkey.pause'],
]);

function say(text, tone) {
  patch(toast, h('p', {class: tone}, text));
  clearTimeout(hideToast);
  hideToast = setTimeout(() => patch(toast), tone === 'bad' ? 15_000 : 5000);
}

/** @type {(name: string, args: Object) => string} what an action does to what */
const targetOf = (name, args) => JSON.stringify([name, args.name, args.id, args.node]);

/**
 * perform sends an action, and reports the result.
 * @param {string} target
 * @param {string} name
 * @param {Object} args
 * @param {{then?: () => void, refused?: (message: string) => boolean}} options "refused" may show a refusal itself
 */
async function perform(target, name, args, {then, refused}) {
  working.add(target);
  state.render();
  say('Working…');
  try {
    say((await post(name, args)).message, 'good');
    then?.();
  } catch (err) {
    if ([400, 404, 409].includes(err.status) && refused?.(err.message)) patch(toast);
    else say(err.status ? err.message : 'The server did not answer. The action may still have taken effect.', 'bad');
  }

  if (/^tasks?\./.test(name)) state.taskChanges++; // also after an error, which can come half way
  try {
    await state.refresh();
  } finally {
    working.delete(target);
    state.render();
  }
}

function confirm(label, name, args, options) {
  const {title, danger, reason, type, prepare, then, fields = []} = options, target = targetOf(name, args);
  let {text, details} = options, waiting = Boolean(prepare), problem, form;
  const isShown = () => dialog.open && form.isConnected;
  const close = () => isShown() && dialog.close();

  const submit = async e => {
    e.preventDefault();
    const inputs = form.elements;
    if (waiting) return;
    if (type && inputs.typed.value.trim() !== type.trim()) {
      inputs.typed.setCustomValidity('This is not the name.');
      inputs.typed.reportValidity();
      return;
    }
    const entered = Object.fromEntries(fields.map(([field]) => [field, inputs[field].value]));
    const all = {...args, ...entered, ...reason && {reason: inputs.reason.value}};

    // A dialog with fields stays until they are accepted.
    [waiting, problem] = [true, null];
    if (fields.length > 0) draw();
    else close();
    const accepted = () => {
      close();
      then?.();
    };
    const refused = message => {
      [waiting, problem] = [false, message];
      if (isShown()) draw();
      return isShown();
    };
    let kept = false;
    await perform(target, name, all, {then: accepted, refused: message => kept = refused(message)});
    if (!kept) close();
  };

  const draw = () => patch(dialog, h('form', {onsubmit: submit},
    h('h2', {id: 'dialog-title'}, title), h('p', {key: 'text', 'aria-live': 'polite'}, text ?? 'Counting…'), details && facts(details),
    fields.map(([field, caption, placeholder]) => h('label', caption, h('input', {name: field, placeholder, autocomplete: 'off'}))),
    reason && h('label', 'Reason (optional)', h('input', {name: 'reason', maxlength: 80, autocomplete: 'off'})),
    type && h('label', 'Type the name to confirm', h('input', {name: 'typed', autocomplete: 'off', oninput: e => e.target.setCustomValidity('')})),
    problem && h('p.failure', {key: 'problem', role: 'alert'}, problem),
    h('div.tools',
      h('button', {type: 'button', onclick: () => dialog.close()}, 'Back'),
      h('button', {type: 'submit', class: danger ? 'solid danger' : 'solid', 'aria-disabled': waiting && 'true'}, label))));

  patch(dialog); // forget what was typed the last time
  draw();
  form = dialog.firstChild;
  dialog.showModal();

  counting?.abort();
  counting = new AbortController();
  prepare?.(counting.signal).then(found => {
    ({text, details} = found);
    [args, waiting] = [{...args, ...found.args}, !found.args];
  }, err => { [text, problem] = ['Nothing can be changed.', err.message]; }).then(() => isShown() && draw());
}

// action returns a button, or nothing if the user may not operate. With a title in the options it
// asks first; "reason" adds a field for one, and "type" is a name that the user must type. "fields"
// asks for further arguments, each [name, caption, placeholder]. "details" are [term, description] pairs
// that the dialog lists, and "disabled" disables the button.
//
// The arguments must name what the user sees, and not whatever is there when the request arrives. If the page does not
// have all of that, "prepare" reads it once the dialog is open. It gets an AbortSignal, and resolves to the dialog's
// "text" and "details", and to further "args". Without those, there is nothing to confirm.
export function action(label, name, args, options = {}) {
  const target = targetOf(name, args);
  const onclick = e => {
    if (working.has(target)) return;
    if (options.title) confirm(label, name, args, options);
    else if (hasJustReplaced(e)) say('Nothing was changed, because this button has only just taken the place of another.', 'warn');
    else perform(target, name, args, options);
  };
  return state.status.operate && h('button', {
    key: OPPOSITES.get(name) ?? name, type: 'button', class: options.danger && 'danger', onclick,
    'data-action': name, 'data-target': target,
    disabled: !state.status.quorum || state.offline || options.disabled,
    'aria-disabled': working.has(target) && 'true', // unlike "disabled", this keeps the focus
  }, label);
}
