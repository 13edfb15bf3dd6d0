import type { BenchOptions } from '../harness/arguments.js';
import { BenchCertificates } from '../harness/certificates.js';
import { Child } from '../harness/child.js';
import type { Progress } from '../harness/progress.js';
import { median, type Row, summaryOf } from '../harness/row.js';
import { type Suite, selected } from '../harness/suite.js';
import { formatValue } from '../harness/table.js';
import { runnableSystems } from '../systems/flotilla/engines.js';
import type { ResumptionCase } from '../systems/flotilla/resumption-client.js';
import { TRANSPORTS } from '../systems/flotilla/transport.js';
import type { BenchServer } from '../systems/types.js';

/**
 * Measures the time from the start of a connection to the first reply, over a path with a round-trip time of 20 ms.
 * Server, proxy and client are separate processes.
 *
 * - `full`: a full handshake without a session.
 * - `resumed`: a handshake that resumes a session, without early data.
 * - `zeroRtt`: a resumed session whose first packets already contain the call. TCP does not support it.
 */
export const resumptionSuite: Suite = {
  cases: ['full', 'resumed', 'zeroRtt'],
  systems: Object.keys(TRANSPORTS),
  onRequest: ['flotilla'],
  goals: [{ case: 'zeroRtt', metric: 'p50Ms', system: 'flotilla', against: { case: 'full' }, atMost: 0.65 }],
  describe: (options) =>
    `${options.rounds} rounds of ${connectionsPerRound(options)} connections per case, cases interleaved, median of rounds; ` +
    `round trip ${2 * ONE_WAY_MS} ms through a proxy, mutual TLS 1.3`,
  run: runResumption,
};

async function runResumption(options: BenchOptions, progress: Progress): Promise<Row[]> {
  const names = selected(resumptionSuite.cases, options.cases) as ResumptionCase[];
  const systems = (await runnableSystems(resumptionSuite, options)).map((system) => {
    const cases = names.filter((name) => name !== 'zeroRtt' || system !== 'tcp');
    return {
      system,
      cases,
      server: new Child(`${system} server`, '../systems/server-process.js', import.meta.url, [system]),
      client: new Child(`${system} client`, '../systems/flotilla/resumption-client.js', import.meta.url, [system]),
      rounds: new Map<string, number[]>(cases.map((name) => [name, []])),
    };
  });
  const proxy = new Child('proxy', '../systems/proxy-process.js', import.meta.url);
  try {
    const certificates = new BenchCertificates();
    const serverTls = await certificates.issue('worker', 'bench-server');
    const tls = await certificates.issue('client', 'bench-client');
    await Promise.all(
      systems.map(async ({ system, cases, server, client }) => {
        const path = { port: (await server.request<BenchServer>('start', serverTls)).port, delayMs: ONE_WAY_MS };
        const port = await proxy.request<number>(system === 'tcp' ? 'startTcp' : 'start', path);
        await client.request('prepare', { port, cases, tls });
      }),
    );
    for (let round = 1; round <= options.rounds; round++) {
      for (const { system, cases, client, rounds } of systems) {
        const timesMs = await measureRound(client, cases, connectionsPerRound(options));
        for (const name of cases) rounds.get(name)?.push(median(timesMs.get(name) ?? []));
        const shown = cases.map((name) => `${name} ${formatValue(rounds.get(name)?.at(-1))} ms`);
        progress.show(`${system} round ${round}/${options.rounds}: ${shown.join(', ')}`);
      }
    }
    return systems.flatMap(({ system, rounds }) => rowsOf(system, rounds));
  } finally {
    await Promise.all(
      [proxy, ...systems.flatMap(({ server, client }) => [client, server])].map((child) => child.stop()),
    );
  }
}

async function measureRound(client: Child, cases: readonly ResumptionCase[], connections: number) {
  const timesMs = new Map<string, number[]>(cases.map((name) => [name, []]));
  for (let i = 0; i < connections; i++) {
    for (const name of cases) timesMs.get(name)?.push(await client.request<number>('connect', name));
  }
  return timesMs;
}

/** The time of each case, and its ratio to the case `full`. */
function rowsOf(system: string, rounds: ReadonlyMap<string, readonly number[]>): Row[] {
  const full = rounds.get('full');
  return [...rounds].flatMap(([name, timesMs]) => {
    const common = { suite: 'resumption', case: name, system };
    const row: Row = { ...common, metric: 'p50Ms', ...summaryOf(timesMs), unit: 'ms' };
    if (full === undefined) return [row];
    return [row, { ...common, metric: 'ratioToFull', value: row.value / median(full), unit: 'x' }];
  });
}

/** Each connection takes about 100 ms, including the pause after it. */
function connectionsPerRound({ smoke, seconds }: BenchOptions): number {
  return smoke ? 2 : Math.max(3, Math.ceil(seconds * 10));
}

const ONE_WAY_MS = 10;
