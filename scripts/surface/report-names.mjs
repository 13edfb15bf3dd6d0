// Collects the public names of a build that are not types: from its modules, and from a director, a worker and a client that
// run on the loopback address.
import { execFileSync, spawn } from 'node:child_process';
import { on, once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';

/**
 * Returns the names as sorted lines, each of which begins with its kind: `option rpc.lanes`.
 *
 * @param entries paths below `dist` without extension, by the name of the entry point
 * @param folder an empty folder, directly in `dist`
 * @param expected Some metrics appear only after seconds. The nodes run until those of these lines have appeared, but no longer
 * than {@link OBSERVE_MS}; without any lines, they run for all of that time.
 */
export async function reportNames(entries, folder, expected) {
  const dist = join(folder, '..');
  const load = (path) => import(pathToFileURL(join(dist, path)));
  const flotilla = await load('src/index.js');
  const { createProgram } = await load('src/cli/program.js');
  const names = [
    ...flotilla.OPTION_DOCS.flatMap(optionNames),
    ...Object.keys(flotilla.REASONS).map((reason) => `reason ${reason}`),
    ...commandNames(await createProgram(() => undefined), 'flotilla'),
  ];
  for (const [name, path] of Object.entries(entries)) {
    names.push(...Object.keys(await load(`${path}.js`)).map((value) => `value ${name}.${value}`));
  }
  const children = [];
  try {
    const nodes = await startNodes(join(dist, 'src/cli/main.js'), folder, new Set(names), children);
    const tls = { caFile: 'ca.crt', certFile: 'client.crt', keyFile: 'client.key' };
    for (const [key, file] of Object.entries(tls)) tls[key] = join(folder, 'certs', file);
    const client = await flotilla.ClusterClient.connect({ directors: nodes.director.address, tls });
    try {
      await client.callWorker('text.count', { text: 'a' }, undefined, { waitForReady: true });
      names.push(...(await routeNames(nodes, await pathsIn(join(dist, 'src')))));
      names.push(...(await metricNames(nodes, client.metrics && (() => flotilla.formatMetrics(client)), expected)));
    } finally {
      await client.close();
    }
  } finally {
    await Promise.all(children.map((child) => child.kill('SIGKILL') && once(child, 'exit')));
  }
  return [...new Set(names)].sort();
}

function optionNames({ key, kind, allowed }) {
  return [`option ${key}`, ...(kind === 'choice' ? allowed.split(', ') : []).map((value) => `option ${key}=${value}`)];
}

function commandNames(command, path) {
  const flags = command.options.flatMap(({ long, short, envVar, argChoices = [] }) => {
    return [long, short, envVar && `$${envVar}`, ...argChoices.map((value) => `${long}=${value}`)].filter(Boolean);
  });
  const inner = command.commands.flatMap((each) => {
    return [each.name(), ...each.aliases()].flatMap((name) => commandNames(each, `${path} ${name}`));
  });
  return [`command ${path}`, ...flags.map((flag) => `flag ${path} ${flag}`), ...inner];
}

/** Starts nodes with every feature that adds routes or metrics, as far as the build has it. Returns the fields of their ready lines. */
async function startNodes(main, cwd, known, children) {
  const start = async (role, flags) => {
    const given = Object.entries(flags).filter(([flag]) => known.has(`flag flotilla ${role} ${flag}`));
    const args = [main, role, '--log-level', 'error', ...given.flat()];
    const child = spawn(process.execPath, args, { cwd, stdio: ['ignore', 'pipe', 'inherit'] });
    children.push(child);
    const options = { close: ['close'], signal: AbortSignal.timeout(START_MS) };
    for await (const [line] of on(createInterface(child.stdout), 'line', options)) {
      if (line.startsWith('flotilla: ready '))
        return Object.fromEntries(line.split(' ').map((field) => field.split('=')));
    }
    throw new Error(`flotilla ${role} ended before it was ready`);
  };
  execFileSync(process.execPath, [main, 'certs', 'init', '--directors', '1', '--workers', '1'], { cwd });
  const backups = known.has('option backup.folder') ? '[backup]\nfolder = "backups"\ninterval_ms = 1000\n' : '';
  writeFileSync(join(cwd, 'options.toml'), backups);
  const common = { '--listen': ANY_PORT, '--http': ANY_PORT, '--config': 'options.toml' };
  const director = await start('director', { ...common, '--id': 'd1', '--data': 'data', '--etcd': ANY_PORT });
  return { director, worker: await start('worker', { ...common, '--id': 'w1', '--join': director.address }) };
}

/** Everything in the code that might be a route: strings that begin with a slash, and the keys of etcd's JSON gateway. */
async function pathsIn(folder) {
  const paths = [];
  for (const file of readdirSync(folder, { recursive: true }).filter((name) => name.endsWith('.js'))) {
    const code = readFileSync(join(folder, file), 'utf8');
    paths.push(...(code.match(/(?<=')\/(?:\w[\w./-]*)?(?=')/g) ?? []));
    if (!code.includes('export const JSON_PATHS')) continue;
    paths.push(...Object.keys((await import(pathToFileURL(join(folder, file)))).JSON_PATHS));
  }
  return new Set(paths);
}

/** A route is a path that is answered with anything but 404. */
async function routeNames({ director, worker }, paths) {
  const servers = Object.entries({ director: director.http, worker: worker.http, etcd: director.etcd });
  const names = [];
  for (const [server, address] of servers.filter(([, known]) => known !== undefined)) {
    for (const path of paths) {
      const response = await fetch(`http://${address}${path}`, { signal: AbortSignal.timeout(START_MS) });
      await response.body?.cancel();
      if (response.status !== 404) names.push(`route ${server} ${path}`);
    }
  }
  return names;
}

async function metricNames(nodes, client, expected) {
  const served = Object.entries(nodes).filter(([, { http }]) => http !== undefined);
  const scrapers = served.map(([role, { http }]) => [role, async () => (await fetch(`http://${http}/metrics`)).text()]);
  if (client !== undefined) scrapers.push(['client', client]);
  const awaited = expected.filter((line) => line.startsWith('metric '));
  const names = new Set();
  for (let waitedMs = 0; waitedMs < OBSERVE_MS; waitedMs += SCRAPE_MS) {
    for (const [role, scrape] of scrapers) {
      for (const [, name, labels = ''] of (await scrape()).matchAll(SAMPLE)) {
        names.add(`metric ${role} ${name}`);
        for (const [, label] of labels.matchAll(/(\w+)="/g)) names.add(`metric ${role} ${name}{${label}}`);
      }
    }
    if (awaited.length > 0 && awaited.every((line) => names.has(line))) break;
    await setTimeout(SCRAPE_MS);
  }
  return names;
}

/** Flotilla's own metrics, and those of prom-client's process metrics that exist on every platform. */
const SAMPLE = /^(flotilla_\w+|process_(?:cpu_seconds_total|resident_memory_bytes|start_time_seconds))({.*})? /gm;
const ANY_PORT = '127.0.0.1:0';
const START_MS = 120_000;
const OBSERVE_MS = 15_000;
const SCRAPE_MS = 500;
