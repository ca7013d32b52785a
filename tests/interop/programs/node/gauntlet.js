// npm's etcd3 in the gauntlet; gauntlet_history.py tells what it takes and writes.
//
//     node gauntlet.js ENDPOINT,… NAME SEED SECONDS JOURNAL
'use strict';
const fs = require('node:fs');
const zlib = require('node:zlib');
const { noop } = require('cockatiel');
const { Etcd3 } = require('etcd3');

const PATIENCE_MS = 60000;
const [endpoints, name, seed, seconds, path] = process.argv.slice(2);
const over = Date.now() + Number(seconds) * 1000;
const hosts = endpoints.split(',').map((host) => `http://${host}`);
const journal = fs.createWriteStream(path);
const failed = new Map();
let calls = 0;
let state = BigInt(seed) * 2654435761n + 1n;

const write = (...words) => journal.write(`${words.join(' ')}\n`);
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const measure = (value) => `${value.length} ${zlib.crc32(value)}`;

// xorshift64: Math.random() takes no seed.
function random(bound) {
  state ^= (state << 13n) & 0xffffffffffffffffn;
  state ^= state >> 7n;
  state ^= (state << 17n) & 0xffffffffffffffffn;
  return Number(state % BigInt(bound));
}

function value() {
  const size = [20, 200, 200, 3000, 3000, 40000, 100000 + random(900000)][random(7)];
  random(1);
  return Buffer.alloc(size, state.toString(16).padStart(16, '0'));
}

// Each call is made once: the library would else repeat writes that may have been carried out.
function connect() {
  return new Etcd3({
    hosts,
    faultHandling: { host: () => noop, global: noop },
    defaultCallOptions: (context) => (context.isStream ? {} : { deadline: Date.now() + PATIENCE_MS }),
  });
}

// [answer, what is known of a write]. `until`: a short deadline; past it a server says CANCELLED, which
// comes first where this process has been held up.
async function call(promise, until = 0) {
  calls++;
  try {
    return [await promise, ''];
  } catch (e) {
    const late = until && (e.constructor.name === 'GRPCDeadlineExceededError' ||
      (e.constructor.name === 'GRPCCancelledError' && Date.now() >= until));
    const why = late ? 'wished' : `${e.constructor.name}: ${e.message}`.replace(/\s+/g, ' ');
    failed.set(why, (failed.get(why) || 0) + 1);
    return [null, /Exhasted|InvalidArgument|FailedPrecondition|OutOfRange/.test(e.constructor.name) ? '!' : '?'];
  }
}

async function put(client, key, bytes, until = 0) {
  const request = client.put(key).value(bytes);
  const [answer, why] = await call((until ? request.options({ deadline: until }) : request).exec(), until);
  write('put', key, measure(bytes), answer ? answer.header.revision : why);
  return answer ? answer.header.revision : '0';
}

async function get(client, key, floor) {
  const [answer] = await call(client.get(key).exec());
  if (answer) {
    write('get', key, answer.header.revision, answer.kvs.length ? answer.kvs[0].mod_revision : 0, floor);
  }
}

// Watches a writer's keys from the first revision on; resolves when its end was seen.
async function watch(client, id, prefix) {
  const previous = id % 2 === 0;
  const builder = client.watch().prefix(prefix).startRevision('1');
  const watcher = (previous ? builder.withPreviousKV() : builder).watcher();
  write('watch', id, 1, prefix, `${prefix.slice(0, -1)}0`, previous);
  let finish;
  const seen = new Promise((resolve) => { finish = resolve; });
  watcher.on('data', (answer) => {
    for (const { kv, prev_kv: before } of answer.events) {
      write('event', id, kv.mod_revision, kv.key, kv.version, measure(kv.value), before ? before.mod_revision : 0);
    }
    write('told', id, answer.header.revision);
    if (answer.events.some(({ kv }) => kv.key.toString() === `${prefix}end`)) {
      write('done', id);
      finish(true);
    }
  });
  // The library takes it up again behind the last answer's revision.
  watcher.on('disconnected', (e) => call(Promise.reject(e)));
  watcher.on('error', (e) => { write('cut', id, e.message); finish(true); });
  return async () => {
    if (!await Promise.race([seen, sleep(PATIENCE_MS)])) write('late', id);
  };
}

async function writer(client, number) {
  const prefix = `${name}/w${number}/`;
  const ended = await watch(client, number, prefix);
  for (let made = 0; Date.now() < over; made++) {
    const key = `${prefix}${made}`;
    const floor = await put(client, key, value());
    await get(client, key, floor);
    if (made % 2) await put(client, `${key}/hasty`, value(), Date.now() + random(20));
    if (made % 3 === 0) {
      const [answer] = await call(client.delete().key(key).exec());
      if (answer && answer.deleted !== '0') write('del', key, answer.header.revision);
    }
    await sleep(random(20));
  }
  await put(client, `${prefix}end`, Buffer.from('the end'));
  await ended();
}

async function leases(client) {
  const lease = client.lease(15);
  let lost = false;
  lease.on('lost', () => { lost = true; });
  await call(lease.put(`${name}/leased`).value('leased').exec());
  while (Date.now() < over) await sleep(50);
  if (lost) write('bad a lease that was kept alive has ended');
  else await call(lease.revoke());
}

async function main() {
  const clients = [connect(), connect()];
  const writers = Array.from({ length: 8 }, (_, i) => writer(clients[i % 2], i));
  await Promise.all([...writers, leases(clients[0])]);
  for (const [why, count] of failed) write('failed', count, why);
  write('calls', calls);
  journal.end(() => process.exit(0));
}

main().catch((e) => {
  console.error(e);
  process.exit(1);
});
