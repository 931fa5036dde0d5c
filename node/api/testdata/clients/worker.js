// node worker.js HOST:PORT holds the lock "report" and works on the queue "squares" until it is killed.
'use strict';
const { randomUUID } = require('node:crypto');
const { setTimeout: sleep } = require('node:timers/promises');
const grpc = require('@grpc/grpc-js');
const loader = require('@grpc/proto-loader');

// As numbers, tokens would be rounded.
const definition = loader.loadSync(`${__dirname}/../../clatterv1/clatter.proto`, { longs: String, defaults: true });
const { Clatter } = grpc.loadPackageDefinition(definition).clatter.v1;
const client = new Clatter(process.argv[2], grpc.credentials.createInsecure());
const transient = [grpc.status.UNAVAILABLE, grpc.status.UNKNOWN, grpc.status.DEADLINE_EXCEEDED];

// call repeats a request under one ID. It adds validUntil to the answer, on this process's clock.
async function call(method, fields) {
  const request = { ...fields, requestId: randomUUID() };
  for (let attempt = 1; ; attempt++) {
    const sent = performance.now();
    try {
      const answer = await new Promise((resolve, reject) =>
        client[method](request, { deadline: Date.now() + 5000 }, (err, value) => (err ? reject(err) : resolve(value))));
      return { ...answer, validUntil: sent + answer.validForMs };
    } catch (err) {
      if (attempt === 10 || !transient.includes(err.code)) throw err;
      await sleep(100 * attempt);
    }
  }
}

async function main() {
  let { session, ttlMs, validUntil } = await call('OpenSession', {});
  // A renewal that fails ends the process.
  setInterval(async () => ({ validUntil } = await call('RenewSession', { session })), ttlMs / 5);
  const lock = await call('Lock', { session, name: 'report' });
  console.log(lock.token);

  for (;;) {
    const { task } = await call('ReserveTask', { session, queue: 'squares', waitMs: 2000 });
    if (performance.now() >= validUntil) throw new Error('the lock may be lost');
    if (!task) continue;
    const { N } = JSON.parse(task.payloadJson);
    await call('Put', { key: 'last', value: Buffer.from(task.id), guard: lock.hold });
    await call('AddCounter', { name: 'by-js', delta: 1 });
    await call('FinishTask', { reservation: task.reservation, resultJson: JSON.stringify({ square: N * N, by: 'js' }) });
  }
}

main();
