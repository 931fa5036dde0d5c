// Keeps a click from hitting a button that the user did not aim at. The page changes by itself and after each action,
// so another button can be under the pointer, or have the focus, by the time of the click.

const REACTION_MS = 500;
const GUARDED = '[data-action], dialog button';

/** @type {WeakMap<Element, number>} when a button last took the place of one for another target */
const replacedAt = new WeakMap();

const places = () => [...document.querySelectorAll('[data-action]')]
  .map(button => ({button, target: button.dataset.target, box: button.getBoundingClientRect()}));

/** @type {(a: DOMRect, b: DOMRect) => boolean} */
const overlap = (a, b) => a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;

/**
 * watchingButtons redraws the page, and notes the buttons that take the place of others.
 * @param {() => void} redraw
 */
export function watchingButtons(redraw) {
  const before = places();
  redraw();
  for (const {button, target, box} of places()) {
    const replaces = old => old.target !== target && (old.button === button || overlap(old.box, box));
    if (before.some(replaces)) replacedAt.set(button, performance.now());
  }
}

/**
 * hasJustReplaced reports whether a user has clicked a button too soon after it took another's place to have seen that.
 * @param {MouseEvent} e
 * @returns {boolean}
 */
export const hasJustReplaced = e => e.isTrusted && e.timeStamp - replacedAt.get(e.currentTarget) < REACTION_MS;

/** @param {Event} e */
function drop(e) {
  e.preventDefault();
  e.stopPropagation();
}

// The second click of a double click would hit what the first has put there: the next row, or a dialog's button.
addEventListener('click', e => e.detail > 1 && e.target.closest(GUARDED) && drop(e), true);
addEventListener('keydown', e => e.repeat && e.key === 'Enter' && e.target.closest(`${GUARDED}, dialog input`) && drop(e), true);
