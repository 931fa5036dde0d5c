// scenarios.mjs AGENT [QUEUE=MAX_HUNG]... is the Node.js worker of scenarios_test.go, or of hung_test.go.
import { setTimeout as sleep } from 'node:timers/promises';
import * as clatter from './clatter.mjs';

const [agent, ...queues] = process.argv.slice(2);
const client = new clatter.Client([agent], { ttlMs: queues.length > 0 ? 0 : 600_000 });

/** @param {clatter.Task} task */
async function handle(task) {
  const run = Number((await client.call('AddCounter', { name: task.taskId, delta: 1 })).value);
  const act = task.payload;
  if (act === 'fail') throw new Error('planned');
  if (act === 'dead') throw new clatter.Dead('planned \ud800');
  if (act === 'exit') throw undefined; // nothing can catch process.exit
  if (act === 'abort') AbortSignal.abort().throwIfAborted();
  if (act === 'odd') throw Object.create(null);
  while (act === 'hang' && (await client.call('GetCounter', { name: 'released' })).value === '0') await sleep(500);
  if (act === 'discard') throw new clatter.Discard('planned');
  if (act === 'snooze' && run < 3) throw new clatter.Snooze(10);
  if (act === 'finish') await task.call('FinishTask', { reservation: task.id, dead: 'planned' });
  if (act === 'unencodable') return 1n;
  if (act === 'large') return 'x'.repeat(100_000);
  if (act === 'huge') return 'x'.repeat(20_000_000);
  if (act === 'wait') await task.sleep(3_600_000);
  if (act === 'late') await task.sleep(3_600_000).catch(() => {});
  if (act === 'drain') {
    while (!task.closing) await task.sleep(50);
    await client.lock('drain', () => {});
  }
  return 'ok';
}

for (const [queue, limit] of queues.map((arg) => arg.split('='))) {
  void client.work(queue, handle, limit ? { max_hung: Number(limit) } : {});
}
await Promise.all([client.work('timed', handle, { timeout_ms: 1000 }), client.work('plain', handle), client.work('plain', handle)]);
