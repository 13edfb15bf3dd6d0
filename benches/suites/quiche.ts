import { randomBytes } from 'node:crypto';
import { messageOf, serverNameOf, silentLogger } from '../../src/base/index.js';
import { parseTransportOptions } from '../../src/config/index.js';
import { systemClock } from '../../src/system/index.js';
import { type Engine, loadEngine, type NativeConnection, TlsContext } from '../../src/transport/quic/index.js';
import type { BenchOptions } from '../harness/arguments.js';
import { BenchCertificates } from '../harness/certificates.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { needsRound } from '../harness/spread.js';
import { type Suite, selected } from '../harness/suite.js';
import type { TlsMaterial } from '../systems/types.js';

/**
 * Measures what each QUIC engine costs without sockets: two connections in one process exchange datagrams as fast as they
 * can. No transfer of Flotilla can be faster than this, so it shows what is left for our own code.
 */
export const quicheSuite: Suite = {
  cases: ['1350', '65507'],
  systems: ['addon', 'matrixai'],
  plotted: ['sendUs', 'receiveUs'],
  goals: [],
  describe: ({ rounds, seconds }) => `${rounds} rounds of ${seconds} s; a transfer within one process, without sockets`,
  datagrams: (options) => `of ${sizesOf(options).join(' and ')} bytes`,
  run: runQuiche,
};

async function runQuiche(options: BenchOptions, progress: Progress): Promise<Row[]> {
  const certificates = new BenchCertificates();
  const tls = { client: await certificates.issue('client', 'c'), worker: await certificates.issue('worker', 'w') };
  const engines: Engine[] = [];
  for (const name of selected(quicheSuite.systems, options.systems)) {
    try {
      engines.push(await loadEngine(name as Engine['name']));
    } catch (error) {
      process.stderr.write(`skipped ${name}: ${messageOf(error)}\n`);
    }
  }
  const rows: Row[] = [];
  for (const name of sizesOf(options)) {
    const runs: { system: string; pair: Pair; rounds: Figure[][] }[] = [];
    for (const engine of engines) {
      const pair = await Pair.connect(engine, Number(name), tls);
      pair.transfer(options.warmupSeconds * 1_000);
      runs.push({ system: engine.name, pair, rounds: [] });
    }
    const measured = runs.map(({ rounds }) => rounds);
    for (let round = 1; needsRound(round, options, measured); round += 1) {
      for (const { pair, rounds } of runs) rounds.push(pair.transfer(options.seconds * 1_000));
      progress.show(`${name} round ${round}/${options.rounds}`);
    }
    for (const { system, rounds } of runs) rows.push(...medianRows({ suite: 'quiche', case: name, system }, rounds));
  }
  return rows;
}

/** The cases are datagram sizes. `--datagram` replaces them, or adds one to those of `--case`. */
function sizesOf({ cases, datagramBytes }: BenchOptions): string[] {
  if (datagramBytes === undefined) return selected(quicheSuite.cases, cases);
  return [...new Set([...cases, String(datagramBytes)])];
}

class Pair {
  private readonly client: NativeConnection;
  private readonly server: NativeConnection;
  private readonly datagram = Buffer.allocUnsafeSlow(65_536);
  private readonly data = Buffer.allocUnsafeSlow(65_536);
  private sendMs = 0;
  private receiveMs = 0;
  private datagrams = 0;

  private constructor(client: NativeConnection, server: NativeConnection) {
    this.client = client;
    this.server = server;
  }

  static async connect(
    engine: Engine,
    datagramBytesMax: number,
    tls: { readonly client: TlsMaterial; readonly worker: TlsMaterial },
  ): Promise<Pair> {
    const transport = parseTransportOptions({ datagramBytesMax });
    const configOf = async (own: TlsMaterial) =>
      (await TlsContext.load(engine, transport, own, systemClock, silentLogger, randomBytes(48))).configFor(
        datagramBytesMax,
        'cubic',
      );
    const name = serverNameOf('worker');
    const client = (await configOf(tls.client)).connect(name, randomBytes(20));
    const server = (await configOf(tls.worker)).accept(randomBytes(20));
    const pair = new Pair(client, server);
    while (!client.isEstablished() || !server.isEstablished()) pair.exchange();
    return pair;
  }

  transfer(durationMs: number): Figure[] {
    const startMs = performance.now();
    this.sendMs = 0;
    this.receiveMs = 0;
    this.datagrams = 0;
    let bytes = 0;
    while (performance.now() - startMs < durationMs) {
      while (this.client.streamSend(0, this.data, false) === this.data.length);
      this.exchange();
      while (this.server.streamReadable(0)) bytes += this.server.streamRecv(0, this.data);
    }
    const elapsedMs = performance.now() - startMs;
    return [
      { metric: 'sendUs', value: (this.sendMs * 1_000) / this.datagrams, unit: 'us' },
      { metric: 'receiveUs', value: (this.receiveMs * 1_000) / this.datagrams, unit: 'us' },
      { metric: 'sendMBs', value: bytes / 1_000 / this.sendMs, unit: 'MB/s' },
      { metric: 'bothMBs', value: bytes / 1_000 / elapsedMs, unit: 'MB/s' },
    ];
  }

  private exchange(): void {
    for (let i = 0; i < BURST && this.pass(this.client, this.server); i += 1);
    while (this.pass(this.server, this.client));
  }

  private pass(from: NativeConnection, to: NativeConnection): boolean {
    const startMs = performance.now();
    const sent = from.send(this.datagram);
    const sentMs = performance.now();
    if (sent === 0) return false;
    to.recv(this.datagram.subarray(0, sent));
    if (from !== this.client) return true;
    this.datagrams += 1;
    this.sendMs += sentMs - startMs;
    this.receiveMs += performance.now() - sentMs;
    return true;
  }
}

/** Datagrams between two acknowledgements. */
const BURST = 48;
