import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { CLOSE_CODES } from '../../../../src/base/index.js';
import type { TlsPem } from '../../../../src/transport/index.js';
import { BufferBudget, type QuicEndpoint } from '../../../../src/transport/quic/index.js';
import { skip } from '../../../support/skip.js';
import { cryptoFrame, FrameForger, newConnectionId, newConnectionIds, pathChallenge } from './forged-frames.js';
import { RawClient } from './raw-peer.js';
import { ca, closeEndpoints, connect, echo, endpoint, listenEcho, pemFor, until, type Watched } from './support.js';

const CONNECTION_ID_LIMIT_ERROR = 9;
const CRYPTO_BUFFER_EXCEEDED = 13;

/**
 * The published denial-of-service advisories of quiche 0.18, each with the test of what Flotilla does about it. The quiche of the addon
 * rejects these frames itself, with an error of QUIC.
 *
 * - CVE-2024-1410 (retired connection ids are kept in a list without limit, and searched): below.
 * - CVE-2023-6193 (path challenges are queued without limit): below.
 * - CVE-2024-1765 (CRYPTO frames are kept without limit): below.
 * - CVE-2025-7054 (endless loop after the retirement of connection ids): in version 0.18 it needs a connection with several
 *   paths, and Flotilla's connections have one. `test/process/attack/datagram-attacks.ts` tries it against a process of its own,
 *   which it would end. The watchdog of a node is for what has no such reason; see `test/unit/system/stall-detector.test.ts`.
 * - CVE-2025-4820 and CVE-2025-4821 (a peer enlarges the congestion window by false acknowledgements): the node then sends
 *   faster than the path allows. That harms the path and not the node, and cannot be seen over loopback.
 */
describe('a peer that uses a fault of the QUIC library', () => {
  let directory: string;
  let attacker: RawClient;
  let forger: FrameForger;
  let server: QuicEndpoint;
  let accepted: Watched[];
  let buffers: BufferBudget;
  let tls: TlsPem;

  beforeEach(async function () {
    // The forged packets need AES, which BoringSSL chooses on processors that have instructions for it.
    if (process.platform !== 'linux' || !/\baes\b/i.test(readFileSync('/proc/cpuinfo', 'utf8'))) {
      skip(this, '/proc/cpuinfo does not list AES instructions');
    }
    directory = mkdtempSync(join(tmpdir(), 'flotilla-keylog-'));
    buffers = new BufferBudget(32 * 1024 * 1024);
    server = await endpoint('worker', 'w1', { buffers });
    accepted = listenEcho(server);
    tls = await pemFor('client', 'attacker');
    const keyLogFile = join(directory, 'keys');
    attacker = await RawClient.open(server.address, {
      ca: ca.certPem,
      tls,
      keyLogFile,
    });
    await attacker.run('the handshake', () => attacker.native.isEstablished());
    await until('the server to know', () => accepted[0]?.connection !== undefined);
    forger = new FrameForger(keyLogFile, attacker.native.destinationId());
    // Without acknowledgements the server can answer nothing, and keeps what it wants to answer.
    attacker.peer.socket.removeAllListeners('message');
  });

  afterEach(async () => {
    attacker?.close();
    if (directory !== undefined) rmSync(directory, { recursive: true, force: true });
    await closeEndpoints();
  });

  function closeFor(quicError: number): { by: string; code: number } {
    if (server.engine === 'addon') return { by: 'transport', code: quicError };
    return { by: 'local', code: CLOSE_CODES.EXCESSIVE_LOAD };
  }

  /** Sends datagrams with forged frames, each when the last one has been handled. */
  async function flood(count: number, frames: (index: number) => Buffer): Promise<void> {
    for (let i = 0; i < count && accepted[0]?.closed === undefined; i += 1) {
      const before = server.counters.datagramsReceived;
      await attacker.peer.send(forger.packet(frames(i)), server.address);
      await until('the datagram to arrive', () => server.counters.datagramsReceived > before);
    }
  }

  it('is stopped when its connection ids would cost seconds (CVE-2024-1410), and others are served', async () => {
    const honest = await connect(await endpoint('client', 'honest'), server).open();
    const perDatagram = 1_100;
    await flood(1_000, (i) =>
      // The first one retires all that follow.
      i === 0 ? newConnectionId(9_000_000, 9_000_000) : newConnectionIds(1 + i * perDatagram, perDatagram),
    );
    expect(accepted[0]?.closed).to.include(closeFor(CONNECTION_ID_LIMIT_ERROR));
    expect(await echo(honest, 'still serving')).to.equal('still serving');
    const again = connect(await endpoint('client', 'attacker', { tls }), server);
    // Only a certificate that has cost that time is refused for a minute.
    if (server.engine === 'addon') expect(await echo(await again.open(), 'again')).to.equal('again');
    else expect((await again.end()).code).to.equal(CLOSE_CODES.EXCESSIVE_LOAD);
  });

  it('cannot take more than the memory for all peers by CRYPTO frames (CVE-2024-1765)', async () => {
    // Every frame leaves a gap of one byte, so that TLS can read none of them.
    const offset = (i: number, at: number): number => 100_000 + (40 * i + at) * 1_001;
    await flood(2_000, (i) => Buffer.concat(Array.from({ length: 40 }, (_, at) => cryptoFrame(offset(i, at), 1_000))));
    await until('the connection to be closed', () => accepted[0]?.closed !== undefined);
    expect(accepted[0]?.closed).to.include(closeFor(CRYPTO_BUFFER_EXCEEDED));
    expect(buffers.usedBytes).to.equal(0);
  });

  it('cannot stop others from being served by path challenges (CVE-2023-6193)', async () => {
    const honest = await connect(await endpoint('client', 'honest'), server).open();
    await flood(200, (i) => Buffer.concat(Array.from({ length: 4_800 }, (_, at) => pathChallenge(i * 4_800 + at))));
    expect(await echo(honest, 'still serving')).to.equal('still serving');
  });
});
