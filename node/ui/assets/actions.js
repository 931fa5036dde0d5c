// Buttons that change the cluster, with their confirmation dialog and the message afterwards.
import {post} from './api.js';
import {h, patch} from './dom.js';
import {state} from './state.js';
import {facts} from './widgets.js';

const dialog = document.getElementById('dialog'), toast = document.getElementById('toast');
let hideToast;

// A question is about the page on which it was asked.
addEventListener('hashchange', () => dialog.close());

const changesTasks = /^tasks?\.|^queue\.(redrive|purge)$/;

function say(text, tone) {
  patch(toast, h('p', {class: tone}, text));
  clearTimeout(hideToast);
  hideToast = setTimeout(() => patch(toast), tone === 'bad' ? 15_000 : 5000);
}

async function perform(name, args, {objection, then}) {
  say('Working…');
  try {
    const problem = await objection?.().catch(err => `Nothing was changed: ${err.message}`);
    if (problem) throw Object.assign(new Error(problem), {status: 409});

    say((await post(name, args)).message, 'good');
    then?.();
  } catch (err) {
    say(err.status ? err.message : 'The server did not answer. The action may still have taken effect.', 'bad');
  }
  if (changesTasks.test(name)) state.taskChanges++; // also after an error, which can come half way
  state.refresh();
}

function confirm(label, name, args, {title, text, details, danger, reason, type, objection, then, fields = []}) {
  const submit = e => {
    e.preventDefault();
    const form = e.target.elements;
    if (type && form.typed.value.trim() !== type.trim()) {
      form.typed.setCustomValidity('This is not the name.');
      form.typed.reportValidity();
      return;
    }
    dialog.close();
    const entered = Object.fromEntries(fields.map(([field]) => [field, form[field].value]));
    perform(name, {...args, ...entered, ...reason && {reason: form.reason.value}}, {objection, then});
  };
  patch(dialog); // forget what was typed the last time
  patch(dialog, h('form', {onsubmit: submit},
    h('h2', {id: 'dialog-title'}, title), h('p', text), details && facts(details),
    fields.map(([field, caption, placeholder]) => h('label', caption, h('input', {name: field, placeholder, autocomplete: 'off'}))),
    reason && h('label', 'Reason (optional)', h('input', {name: 'reason', maxlength: 80, autocomplete: 'off'})),
    type && h('label', 'Type the name to confirm', h('input', {name: 'typed', autocomplete: 'off', oninput: e => e.target.setCustomValidity('')})),
    h('div.tools',
      h('button', {type: 'button', onclick: () => dialog.close()}, 'Back'),
      h('button', {type: 'submit', class: danger ? 'solid danger' : 'solid'}, label))));
  dialog.showModal();
}

// action returns a button, or nothing if the user may not operate. With a title in the options it
// asks first; "reason" adds a field for one, and "type" is a name that the user must type. "fields"
// asks for further arguments, each [name, caption, placeholder]. "details" are [term, description] pairs
// that the dialog lists, and "disabled" disables the button. "objection" is called just before the
// request, and prevents it by resolving to a message.
export function action(label, name, args, options = {}) {
  return state.status.operate && h('button', {
    key: name, type: 'button', 'data-action': name, class: options.danger && 'danger', disabled: !state.status.quorum || options.disabled,
    onclick: () => options.title ? confirm(label, name, args, options) : perform(name, args, options),
  }, label);
}
