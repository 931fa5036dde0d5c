// worker.mjs DIR TOKEN AGENT... uses the client in every way at once, until its input ends. See record_test.go.
import { appendFileSync, existsSync } from 'node:fs';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import * as clatter from './clatter.mjs';

const [directory, token, ...agents] = process.argv.slice(2);
const client = new clatter.Client(agents, { token, ttlMs: 3000 });
let done = false;

/** @param {unknown[]} words */
function record(...words) {
  appendFileSync(`${directory}/record`, `js ${words.join(' ')}\n`);
}

/**
 * Uses a lease briefly, or for as long as the test wants and the client allows.
 * @param {clatter.Lease} lease @param {string} kind @param {string} name
 */
async function use(lease, kind, name) {
  try {
    for (;;) {
      await lease.sleep(50);
      record('checks', name, lease.token);
      if (lease.valid) record('holds', name, lease.token);
      if (!existsSync(`${directory}/keep-js`) || (kind === 'task' && lease.closing)) return;
      record('keeps', kind, lease.id);
    }
  } finally {
    record('leaves', kind, lease.id);
  }
}

async function lock() {
  while (!done) {
    try {
      await client.lock('lock', (hold) => use(hold, 'lock', 'lock'));
    } catch (error) {
      if (!(error instanceof clatter.Stopped)) throw error;
    }
  }
}

async function lead() {
  while (!done) await client.lead('election', (hold) => use(hold, 'election', 'election'));
}

/** @param {clatter.Task} task */
async function handle(task) {
  if (task.payload.Fails && task.attempt === 1) throw new Error('a planned failure');
  await use(task, 'task', task.taskId);
  record('completes', task.payload.Name, task.taskId);
  return { by: 'js' };
}

async function submit() {
  for (let n = 1; !existsSync(`${directory}/drain`); n++) {
    record('submits', `js-${n}`, await client.submit('jobs', { Name: `js-${n}`, Fails: n % 5 === 0 }));
    await sleep(100);
  }
  record('drains', '-', '-');
}

async function watch() {
  for await (const changes of client.watch('sequence/')) {
    for (const key of changes.keys()) record('sees', key, '-');
  }
}

for (const job of [lock(), lead(), submit(), watch(), client.work('jobs', handle)]) {
  job.catch((error) => record('crashes', '-', error));
}
await text(process.stdin);
done = true;
client.close();
