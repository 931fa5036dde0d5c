import {state} from './state.js';

const whole = new Intl.NumberFormat('en');
const short = new Intl.NumberFormat('en', {notation: 'compact', maximumSignificantDigits: 3});
const tenths = new Intl.NumberFormat('en', {maximumFractionDigits: 1});

export const count = n => whole.format(n ?? 0);
export const compact = n => n < 10 ? tenths.format(n) : n < 10_000 ? whole.format(Math.round(n)) : short.format(n);
export const plural = (n, noun) => `${count(n)} ${noun}${n === 1 ? '' : 's'}`;

export function seconds(s) {
  if (s <= 0) return '0 s';
  if (s < 0.001) return `${Math.round(s * 1e6)} µs`;
  if (s < 1) return `${compact(s * 1000)} ms`;
  if (s < 60) return `${compact(s)} s`;
  const two = (big, bigUnit, small, smallUnit) => `${Math.floor(big)} ${bigUnit}` + (small >= 1 ? ` ${Math.floor(small)} ${smallUnit}` : '');
  if (s < 3600) return two(s / 60, 'min', s % 60, 's');
  if (s < 86400) return two(s / 3600, 'h', s % 3600 / 60, 'min');
  return two(s / 86400, 'd', s % 86400 / 3600, 'h');
}

export const nanos = ns => seconds((ns ?? 0) / 1e9);

// Go writes a time that is not set as the year 1.
export const isSet = time => Boolean(time) && !time.startsWith('0001-');

export function age(time) {
  const s = (state.now - Date.parse(time)) / 1000;
  return s < 1 ? '< 1 s' : seconds(Math.floor(s));
}

export function relative(time) {
  if (!isSet(time)) return '';
  const ahead = (Date.parse(time) - state.now) / 1000;
  return ahead >= 1 ? `in ${seconds(Math.floor(ahead))}` : `${age(time)} ago`;
}

export function clock(time) {
  const date = new Date(time), text = date.toLocaleTimeString('en-GB');
  return date.toDateString() === new Date(state.now).toDateString() ? text : `${date.toLocaleDateString('sv')} ${text}`;
}

export function bytes(n) {
  const unit = Math.min(3, Math.floor(Math.log2(Math.max(n, 1)) / 10));
  return `${compact(n / 1024 ** unit)} ${['B', 'KiB', 'MiB', 'GiB'][unit]}`;
}

export function clip(text, length) {
  const chars = [...text];
  return chars.length > length ? chars.slice(0, length - 1).join('') + '…' : text;
}

/**
 * clipMiddle shortens an error, whose cause Go puts last.
 * @param {string} text
 * @param {number} length
 * @returns {string}
 */
export function clipMiddle(text, length) {
  const chars = [...text], head = Math.floor((length - 1) / 2), tail = length - 1 - head;
  return chars.length > length ? `${chars.slice(0, head).join('')}…${chars.slice(-tail).join('')}` : text;
}
