// node grpc.js HOST:PORT squares one task's number under a lock, with a client that is built from clatter.proto.
'use strict';
const { promisify } = require('node:util');
const grpc = require('@grpc/grpc-js');
const loader = require('@grpc/proto-loader');

// As numbers, tokens would be rounded.
const definition = loader.loadSync(`${__dirname}/../../../../node/api/clatterv1/clatter.proto`, { longs: String, defaults: true });
const { Clatter } = grpc.loadPackageDefinition(definition).clatter.v1;
const client = new Clatter(process.argv[2], grpc.credentials.createInsecure());
const call = (method, request) => promisify(client[method]).call(client, request);

async function main() {
  const { session } = await call('OpenSession', { ttlMs: 600000 });
  const lock = await call('Lock', { session, name: 'report' });
  const refusal = await call('Lock', { session, name: 'report', waitMs: 0 }).catch((err) => err);
  const { task } = await call('ReserveTask', { session, queue: 'squares' });
  const { N } = JSON.parse(task.payloadJson);
  await call('RenewSession', { session });
  await call('Put', { key: 'last', value: Buffer.from(task.id), guard: lock.hold });
  for (let i = 0; i < 2; i++) await call('AddCounter', { name: 'squared', delta: 1, requestId: task.id });
  await call('FinishTask', { reservation: task.reservation, resultJson: JSON.stringify({ square: N * N }) });
  console.log(lock.token, refusal.metadata.get('clatter-reason')[0]);
  client.close();
}

main();
