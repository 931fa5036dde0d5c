// worker.mjs URL QUEUE WORKERS TASKS handles the tasks concurrently, and prints their rate after the first sixth.
import { Client } from './clatter.mjs';

const [url, queue] = process.argv.slice(2);
const [workers, tasks] = process.argv.slice(4).map(Number);
const client = new Client([url]);
const times = [];

function handle() {
  if (times.push(performance.now()) === tasks) client.close();
}

await Promise.all(Array.from({ length: workers }, () => client.work(queue, handle)));
const warmUp = Math.floor(tasks / 6);
console.log(String((1000 * (tasks - warmUp)) / (times[tasks - 1] - times[warmUp - 1])));
