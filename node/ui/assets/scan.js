// Reads that go through a whole queue. They run beside the page's refresh, in parts, and can be cancelled.
import {get, queryString} from './api.js';
import {h} from './dom.js';
import {count} from './format.js';
import {state} from './state.js';
import {meter} from './widgets.js';

/** @typedef {{key?: string, error?: string, exact?: string, payload?: string}} Texts "exact" stands for one counted error */

const HEADER = 'Clatter-Search';

/**
 * getPart reads a view. The texts travel in a header, because proxies log URLs. If a proxy drops the header, a search
 * by key alone uses the URL, as the names of keys and locks do.
 * @param {string} view
 * @param {Object} params
 * @param {Texts} texts
 * @param {AbortSignal[]} signals
 * @returns {Promise<Object>}
 */
export async function getPart(view, params, texts, ...signals) {
  const signal = AbortSignal.any(signals);
  try {
    return await get(view, params, signal, {[HEADER]: queryString(texts).slice(1)});
  } catch (err) {
    if (!err.message.includes(HEADER) || texts.error || texts.payload) throw err;
    return get(view, {...params, key: texts.key}, signal);
  }
}

/** A Scan runs once. Its status is "running", and then "done", "cancelled" or "failed". */
export class Scan {
  status = 'running';
  examined = 0;
  began = new Date(state.now).toISOString();
  error = '';
  #abort = new AbortController();

  /** @param {(scan: Scan) => Promise<void>} work */
  constructor(work) {
    work(this).then(() => this.#end('done'), err => this.#end('failed', err.message));
  }

  #end(status, error = '') {
    if (this.status !== 'running') return;
    Object.assign(this, {status, error});
    state.render();
  }

  /**
   * part reads the next part. It throws once the scan is cancelled.
   * @param {string} view
   * @param {Object} params
   * @param {Texts} texts
   * @returns {Promise<Object>}
   */
  async part(view, params, texts = {}) {
    const answer = await getPart(view, params, texts, this.#abort.signal);
    this.#abort.signal.throwIfAborted();
    this.examined += answer.examined;
    setTimeout(state.render); // after the caller has used the answer
    return answer;
  }

  cancel() {
    if (this.status === 'running') this.status = 'cancelled';
    this.#abort.abort();
  }
}

/**
 * scanProgress shows how far a running scan has come, with a button that cancels it.
 * @param {Scan} scan
 * @param {string} verb
 * @param {number} total the tasks that it is expected to examine
 */
export function scanProgress(scan, verb, total) {
  total = Math.max(total || 0, scan.examined);
  const stop = () => {
    scan.cancel();
    state.render();
  };
  return [
    meter(scan.examined, total, 'Tasks examined'),
    h('span', `${verb}: ${count(scan.examined)} of ${count(total)} tasks examined`),
    h('button', {key: 'stop', type: 'button', onclick: stop}, 'Stop'),
  ];
}
