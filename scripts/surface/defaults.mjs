// Reads and compares the values that a build gives to options which a program does not set.
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

/** Returns each default as text, by a name such as `director rpc.lanes`. */
export async function reportDefaults(dist) {
  const load = (path) => import(pathToFileURL(join(dist, 'src', path)));
  const { createProgram } = await load('cli/program.js');
  const defaults = [
    ...(await nodeDefaults(load)),
    ...(await featureDefaults(load)),
    ...flagDefaults(await createProgram(() => undefined), 'flotilla'),
  ];
  return Object.fromEntries(defaults.map(([name, value]) => [name, textOf(value)]).sort());
}

/** Returns one line for each default of `before` that differs in `after`. New options may have any default. */
export function compareDefaults(before, after) {
  // The default of `compatibility` is only the name of all the others.
  const changed = Object.keys(before).filter(
    (name) => after[name] !== before[name] && !name.endsWith(' compatibility'),
  );
  const advice = 'restore it, and make the new value opt-in';
  return changed.map(
    (name) => `default of ${name} has changed from ${before[name]} to ${textOf(after[name])}: ${advice}`,
  );
}

async function nodeDefaults(load) {
  const config = await load('config/index.js');
  const { ROLE_OPTIONS } = await load('config/role-options.js');
  const roles = {
    director: config.parseDirectorOptions(),
    worker: config.parseWorkerOptions(),
    client: config.parseClientOptions(),
  };
  const presets = Object.entries(config.PRESETS).map(([name, options]) => [name, config.parseOptions(options)]);
  const defaults = Object.entries(ROLE_OPTIONS).map(([name, rule]) => [`node ${name}`, rule.default]);
  for (const { key, readers, default: documented } of config.OPTION_DOCS) {
    // Some options stay unset until a component reads them. A documented default of one word is a value, and not prose.
    const fallback = documented.includes(' ') ? undefined : documented;
    const valueIn = (settings) => key.split('.').reduce((group, name) => group?.[name], settings) ?? fallback;
    for (const role of readers) defaults.push([`${role} ${key}`, valueIn(roles[role])]);
    for (const [name, settings] of presets) defaults.push([`preset ${name} ${key}`, valueIn(settings)]);
  }
  return defaults;
}

/** The features whose options are not in the schema. */
async function featureDefaults(load) {
  const { silentLogger } = await load('base/index.js');
  const { defineService, unary } = await load('rpc/index.js');
  const { defineActor, implementActor } = await load('actors/index.js');
  const { readSettings } = await load('http/options.js');
  const { checkSchedule } = await load('schedule/definition.js');
  const { inProcesses, inThreads, poolSettings } = await load('worker/threads/in-threads.js');
  const { DEFAULT_SETTINGS } = await load('jobs/broker/job-queue.js');
  const { ATTEMPTS_DEFAULT, LEASE_MS_DEFAULT } = await load('jobs/protocol/messages.js');
  const run = () => undefined;
  const service = defineService('sample', { run: unary() });
  const actors = implementActor(defineActor('sample', { run: unary() }), { state: run, handlers: { run } });
  const features = {
    actor: actors.attach({ logger: silentLogger }).settings,
    gateway: readSettings({ services: [service] }),
    schedule: checkSchedule('sample', { every: '1h' }, run),
    inThreads: poolSettings(inThreads(service, 'file:///sample.js'), {}),
    inProcesses: poolSettings(inProcesses(service, 'file:///sample.js'), {}),
    jobs: { ...DEFAULT_SETTINGS, attempts: ATTEMPTS_DEFAULT, leaseMs: LEASE_MS_DEFAULT },
  };
  return Object.entries(features).flatMap(([feature, settings]) => {
    const options = Object.entries(settings).filter(([name, value]) => isDefault(value) && !NOT_OPTIONS.includes(name));
    return options.map(([name, value]) => [`${feature} ${name}`, value]);
  });
}

/** Excludes functions, objects and whatever derives from the samples' arguments. */
function isDefault(value) {
  if (Array.isArray(value)) return value.length === 0;
  return value !== Object(value) && !String(value).includes('sample');
}

function flagDefaults(command, path) {
  const flags = command.options.map(({ long, defaultValue }) => [`${path} ${long}`, defaultValue]);
  const inner = command.commands.flatMap((each) => flagDefaults(each, `${path} ${each.name()}`));
  return [...flags.filter(([, value]) => value !== undefined), ...inner];
}

function textOf(value) {
  if (value === undefined) return 'unset';
  return typeof value === 'object' ? JSON.stringify(value) : String(value);
}

/** Internal fields of the features' settings. */
const NOT_OPTIONS = ['isEvictable', 'kind', 'warning'];
