// probe.mjs CASE NAME TTL_MS AGENT... uses one feature of the client, and prints what it sees.
import { readFileSync } from 'node:fs';
import * as clatter from './clatter.mjs';

const [feature, name, ttlMs, ...agents] = process.argv.slice(2);
const tls = process.env.PROBE_CA ? { ca: readFileSync(process.env.PROBE_CA) } : undefined;
const client = new clatter.Client(agents, { token: '0123456789abcdef', tls, ttlMs: Number(ttlMs) });

/** @param {clatter.Lease} lease */
async function awaitStop(lease) {
  console.log(`has ${lease.token}`);
  try {
    await lease.sleep(3_600_000);
  } finally {
    console.log('stops', lease.reason, lease.valid ? 'valid' : 'invalid');
  }
}

/** @param {clatter.Task} task */
async function handle(task) {
  if (task.payload === 'wait') await awaitStop(task);
  return new clatter.RawJSON(task.payloadJson);
}

try {
  if (feature === 'lock') console.log(await client.lock(name, (hold) => awaitStop(hold).catch(() => 'released')));
  if (feature === 'try') await client.lock(name, () => console.log('has'), { waitMs: 0 });
  if (feature === 'lead') await client.lead(name, awaitStop);
  if (feature === 'work') await client.work(name, handle);
  if (feature === 'submit') console.log(await client.submit(name, new clatter.RawJSON(process.env.PROBE_PAYLOAD)));
  if (feature === 'result') console.log((await client.call('WaitTask', { queue: name, id: 'd1' })).state);
  if (feature === 'watch') {
    for await (const changes of client.watch(name)) {
      console.log(JSON.stringify(Object.fromEntries(Array.from(changes, ([key, value]) => [key, value?.toString() ?? null]))));
    }
  }
} catch (error) {
  if (error instanceof clatter.Stopped) console.log('stopped');
  else if (error instanceof clatter.CallError) console.log('fails', error.reason, error.outcome);
  else throw error;
}
