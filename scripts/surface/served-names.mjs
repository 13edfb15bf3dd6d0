// The routes, metrics and labels of a build, from a cluster in this process that uses every feature that has metrics.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';

const ANY_PORT = '127.0.0.1:0';
const SCRAPES_MAX = 60;
const SCRAPE_INTERVAL_MS = 250;

/**
 * Returns the names that the build in `root/dist` serves, as pairs of a group and a name.
 *
 * @param paths the routes to try
 * @param isComplete Some metrics appear only after seconds. Scraping ends early once this accepts the names so far.
 */
export async function servedNames(root, paths, isComplete) {
  const api = {};
  for (const path of ['index.js', 'entries/certs.js', 'jobs/index.js', 'partitions/index.js', 'schedule/index.js']) {
    Object.assign(api, await import(pathToFileURL(resolve(root, 'dist/src', path))));
  }
  const folder = mkdtempSync(join(tmpdir(), 'flotilla-surface-'));
  const nodes = [];
  try {
    const { director, worker, client } = await startCluster(api, folder, nodes);
    const names = [
      ...(await routeNames('director', director.httpAddress, paths)),
      ...(await routeNames('worker', worker.httpAddress, paths)),
      ...(await routeNames('etcd', api.formatAddress(director.etcdAddress), paths)),
    ];
    const scrape = async (node) => (await fetch(`http://${node.httpAddress}/metrics`)).text();
    for (let count = 0; count < SCRAPES_MAX && !isComplete(names); count += 1) {
      await setTimeout(SCRAPE_INTERVAL_MS);
      names.push(...metricNames('director', await scrape(director)));
      names.push(...metricNames('worker', await scrape(worker)));
      names.push(...metricNames('client', await api.formatMetrics(client)));
    }
    return names;
  } finally {
    for (const node of nodes.reverse()) await node.close();
    rmSync(folder, { recursive: true });
  }
}

/** Adds each node to `nodes` as it starts. */
async function startCluster(api, folder, nodes) {
  const ca = await api.DevelopmentCa.ephemeral();
  const start = async (role, create, options) => {
    const { certPem, keyPem } = await ca.issue({ role, id: role });
    nodes.push(
      await create({ ...options, tls: { ca: ca.certPem, cert: certPem, key: keyPem }, logger: api.silentLogger }),
    );
    return nodes.at(-1);
  };
  const director = await start('director', api.Director.start, {
    listen: ANY_PORT,
    http: ANY_PORT,
    etcd: ANY_PORT,
    operators: ['client'],
    dataDir: join(folder, 'data'),
    backup: { folder: join(folder, 'backups'), intervalMs: '1s' },
  });
  const address = api.formatAddress(director.address);
  const client = await start('client', api.ClusterClient.connect, { directors: address });
  await client.admin.setAccess('worker:*', ['*']);
  // A leader reports the lag of a learner, even of one that never starts.
  await client.admin.addDirector('learner');

  const Shop = api.defineService('shop', {
    resize: api.unary({ concurrency: 1 }),
    embed: api.batched({ sizeMax: 8 }),
    follow: api.serverStream(),
  });
  const handlers = { resize: (input) => input, embed: (inputs) => [...inputs], follow: async function* () {} };
  const Index = api.definePartitioned('index', { query: api.unary() }, { count: 1 });
  const index = api.implementPartitioned(Index, { open: () => ({}), handlers: { query: () => 1 } });
  const worker = await start('worker', api.Worker.start, {
    listen: ANY_PORT,
    http: ANY_PORT,
    join: address,
    services: [api.implement(Shop, handlers), index, api.schedule('report', { every: '1s' }, () => undefined)],
  });

  await client.service(Shop).resize(1, { waitForReady: true });
  await client.service(Shop).embed(1);
  for await (const _ of client.service(Shop).follow(1));
  const durable = api.jobs(client).service(Shop);
  await (await durable.resize(1)).result();
  // No worker has this tag, so the job keeps waiting.
  await durable.resize(1, { filter: 'model=big' });
  return { director, worker, client };
}

/** A route is a path that is answered with anything but 404. */
async function routeNames(server, address, paths) {
  const names = [];
  for (const path of paths) {
    const response = await fetch(`http://${address}${path}`);
    await response.body?.cancel();
    if (response.status !== 404) names.push([`routes of ${server}`, path]);
  }
  return names;
}

/** Of the process metrics, only those that exist on every platform. */
const SAMPLE =
  /^(flotilla_\w+?|process_(?:cpu_seconds_total|resident_memory_bytes|start_time_seconds))(?:_bucket|_count|_sum)?({.*})? /gm;

function* metricNames(role, text) {
  for (const [, name, labels = ''] of text.matchAll(SAMPLE)) {
    if (text.includes(`# HELP ${name} Deprecated`)) continue;
    yield [`metrics of ${role}`, name];
    for (const [, label] of labels.matchAll(/[{,](\w+)="/g)) yield [`labels of ${name}`, label];
  }
}
