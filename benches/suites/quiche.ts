import { randomBytes } from 'node:crypto';
import { serverNameOf, silentLogger } from '../../src/base/index.js';
import { parseTransportOptions } from '../../src/config/index.js';
import { systemClock } from '../../src/system/index.js';
import { loadNative, type NativeConnection, type Quiche, TlsContext } from '../../src/transport/quic/index.js';
import type { BenchOptions } from '../harness/arguments.js';
import { BenchCertificates } from '../harness/certificates.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { type Suite, selected } from '../harness/suite.js';
import type { TlsMaterial } from '../systems/types.js';

/**
 * Measures what the binding of quiche costs without sockets: two connections in one process exchange datagrams as fast as they
 * can. No transfer of Flotilla can be faster than this, so it shows what is left for our own code.
 */
export const quicheSuite: Suite = {
  cases: ['1350', '65507'],
  systems: ['quiche'],
  plotted: ['sendUs', 'receiveUs'],
  goals: [],
  describe: ({ rounds, seconds }) => `${rounds} rounds of ${seconds} s; a transfer within one process, without sockets`,
  datagrams: (options) => `of ${sizesOf(options).join(' and ')} bytes`,
  run: runQuiche,
};

async function runQuiche(options: BenchOptions, progress: Progress): Promise<Row[]> {
  const certificates = new BenchCertificates();
  const tls = { client: await certificates.issue('client', 'c'), worker: await certificates.issue('worker', 'w') };
  const quiche = await loadNative();
  const rows: Row[] = [];
  for (const name of sizesOf(options)) {
    const pair = await Pair.connect(quiche, Number(name), tls);
    const rounds: Figure[][] = [];
    pair.transfer(options.warmupSeconds * 1_000);
    for (let round = 1; round <= options.rounds; round += 1) {
      rounds.push(pair.transfer(options.seconds * 1_000));
      progress.show(`${name} round ${round}/${options.rounds}`);
    }
    rows.push(...medianRows({ suite: 'quiche', case: name, system: 'quiche' }, rounds));
  }
  return rows;
}

/** The cases are lengths of datagrams. `--datagram` replaces them, or adds one to those of `--case`. */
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
    quiche: Quiche,
    datagramBytesMax: number,
    tls: { readonly client: TlsMaterial; readonly worker: TlsMaterial },
  ): Promise<Pair> {
    const transport = parseTransportOptions({ datagramBytesMax });
    const configOf = async (own: TlsMaterial) =>
      (await TlsContext.load(quiche, transport, own, systemClock, silentLogger, randomBytes(48))).configFor(
        datagramBytesMax,
      );
    const name = serverNameOf('worker');
    const client = quiche.Connection.connect(name, randomBytes(20), CLIENT, SERVER, await configOf(tls.client));
    const server = quiche.Connection.accept(randomBytes(20), null, SERVER, CLIENT, await configOf(tls.worker));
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
      while (this.server.streamReadable(0)) bytes += this.server.streamRecv(0, this.data)?.[0] ?? 0;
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
    for (let i = 0; i < BURST && this.pass(this.client, this.server, TO_SERVER); i += 1);
    while (this.pass(this.server, this.client, TO_CLIENT));
  }

  private pass(from: NativeConnection, to: NativeConnection, path: typeof TO_SERVER): boolean {
    const startMs = performance.now();
    const sent = from.send(this.datagram);
    const sentMs = performance.now();
    if (sent === null) return false;
    to.recv(this.datagram.subarray(0, sent[0]), path);
    if (from !== this.client) return true;
    this.datagrams += 1;
    this.sendMs += sentMs - startMs;
    this.receiveMs += performance.now() - sentMs;
    return true;
  }
}

const CLIENT = { host: '127.0.0.1', port: 1 };
const SERVER = { host: '127.0.0.1', port: 2 };
const TO_SERVER = { from: CLIENT, to: SERVER };
const TO_CLIENT = { from: SERVER, to: CLIENT };
/** Datagrams between two acknowledgements. */
const BURST = 48;
