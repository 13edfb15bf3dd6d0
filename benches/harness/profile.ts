import { mkdir, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';

let directory: string | undefined;

/** Makes each child process that starts from now on write a CPU profile to `dir` when it exits. */
export async function profileChildren(dir: string): Promise<void> {
  await mkdir(dir, { recursive: true });
  directory = dir;
}

/** The Node.js flags that make a child process write its profile, if profiling is on. */
export function profileArguments(name: string): readonly string[] {
  if (directory === undefined) return [];
  return ['--cpu-prof', `--cpu-prof-dir=${directory}`, `--cpu-prof-name=${name.replaceAll(' ', '-')}.cpuprofile`];
}

/** The fields of a `.cpuprofile` file that are used here. */
export interface CpuProfile {
  readonly nodes: readonly {
    readonly id: number;
    readonly callFrame: { readonly functionName: string; readonly url: string };
  }[];
  /** The node that was running at each sample, and the microseconds since the one before. */
  readonly samples: readonly number[];
  readonly timeDeltas: readonly number[];
}

/** Describes in which functions the processes spent their time. The time of native functions counts for their callers. */
export async function profileReport(dir: string): Promise<string> {
  const names = (await readdir(dir)).filter((name) => name.endsWith('.cpuprofile')).sort();
  const parts = names.map(async (name) => {
    const profile = JSON.parse(await readFile(join(dir, name), 'utf8')) as CpuProfile;
    const lines = timeByFunction(profile).slice(0, LINES);
    return [name, ...lines.map(({ place, percent }) => `${percent.toFixed(1).padStart(6)} %  ${place}`)].join('\n');
  });
  return (await Promise.all(parts)).join('\n\n');
}

/** The self time of each function as a percentage of the non-idle time, largest first. */
export function timeByFunction({ nodes, samples, timeDeltas }: CpuProfile): { place: string; percent: number }[] {
  const places = new Map(nodes.map(({ id, callFrame }) => [id, placeOf(callFrame)]));
  const times = new Map<string, number>();
  let total = 0;
  for (const [at, id] of samples.entries()) {
    const [place = '', us = 0] = [places.get(id), timeDeltas[at]];
    if (place === '(idle)') continue;
    times.set(place, (times.get(place) ?? 0) + us);
    total += us;
  }
  return [...times]
    .map(([place, us]) => ({ place, percent: (100 * us) / total }))
    .sort((a, b) => b.percent - a.percent);
}

function placeOf({ functionName, url }: CpuProfile['nodes'][number]['callFrame']): string {
  const file = url.replace(/^.*\/(dist|node_modules)\//, '').replace(/^(src|benches)(.*)\.js$/, '$1$2.ts');
  return `${functionName === '' ? '(anonymous)' : functionName} ${file}`.trim();
}

const LINES = 12;
