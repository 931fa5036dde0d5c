// What the shell and the pages share: the route, which is the URL's fragment, and the node's status.
import {queryString} from './api.js';

export const state = {
  status: null, // the last answer of the "status" view
  offline: null, // why the status could not be read
  now: Date.now(), // the server's clock at that answer
  taskChanges: 0, // actions on tasks so far; what was counted before the last one is out of date
  // These are set by app.js.
  async refresh() {}, // loads the page again
  render() {}, // draws it with the data that it has
};

export function route() {
  const [, name, query] = location.hash.match(/^#?\/?([^?]*)\??(.*)$/s);
  return {name: name || 'overview', params: Object.fromEntries(new URLSearchParams(query))};
}

export const href = (page, params) => '#/' + page + queryString(params);

// hrefWith links to the current page with some parameters changed.
export function hrefWith(changes) {
  const {name, params} = route();
  return href(name, {...params, ...changes});
}

// Without the permission to read values, the locks of once.Do are all listed under one name, which has no page.
export const isHiddenLock = name => !state.status.read_values && name.startsWith('clatter.once/');
