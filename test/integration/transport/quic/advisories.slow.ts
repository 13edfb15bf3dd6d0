import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { CLOSE_CODES } from '../../../../src/base/index.js';
import { BufferBudget, type TlsPem } from '../../../../src/transport/index.js';
import type { QuicEndpoint } from '../../../../src/transport/quic/index.js';
import { skip } from '../../../support/skip.js';
import { cryptoFrame, FrameForger, newConnectionId, newConnectionIds, pathChallenge } from './forged-frames.js';
import { RawClient } from './raw-peer.js';
import { ca, closeEndpoints, connect, echo, endpoint, listenEcho, pemFor, until, type Watched } from './support.js';

const CONNECTION_ID_LIMIT_ERROR = 9;
const CRYPTO_BUFFER_EXCEEDED = 13;

/**
 * The published denial-of-service advisories of quiche 0.18, each with a test of Flotilla's mitigation. The addon's
 * quiche rejects these frames itself, with a QUIC error.
 *
 * - CVE-2024-1410 (retired connection ids are kept in an unbounded list, which is searched): below.
 * - CVE-2023-6193 (path challenges are queued without limit): below.
 * - CVE-2024-1765 (CRYPTO frames are kept without limit): below, and during the handshake in `handshake-data.test.ts`.
 * - CVE-2026-12707 (address changes are queued without limit): quiche is given the same addresses for every datagram.
 * - CVE-2025-7054 (infinite loop after connection ids are retired): version 0.18 needs a connection with several
 *   paths for it, and Flotilla's have one. `test/process/attack/datagram-attacks.ts` tries it against a separate
 *   process, which it would hang. The watchdog covers other hangs; see `test/unit/system/hang-detector.test.ts`.
 * - CVE-2025-4820 and CVE-2025-4821 (false acknowledgements inflate the congestion window): the node then sends
 *   faster than the path allows. That harms the path, not the node, and is not observable over loopback.
 */
describe('a peer that exploits a bug in the QUIC library', () => {
  let directory: string;
  let attacker: RawClient;
  let forger: FrameForger;
  let server: QuicEndpoint;
  let accepted: Watched[];
  let buffers: BufferBudget;
  let tls: TlsPem;

  beforeEach(async function () {
    // The forged packets need AES, which BoringSSL chooses on CPUs with AES instructions.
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
    // Without acknowledgements the server cannot send its responses, and keeps them queued.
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

  /** Sends datagrams with forged frames, each after the previous one was handled. */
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
    // Only a certificate that has used that much time is rejected for a minute.
    if (server.engine === 'addon') expect(await echo(await again.open(), 'again')).to.equal('again');
    else expect((await again.end()).code).to.equal(CLOSE_CODES.EXCESSIVE_LOAD);
  });

  it('cannot exceed the memory budget for all peers with CRYPTO frames (CVE-2024-1765)', async () => {
    // Every frame leaves a gap of one byte, so that TLS can read none of them.
    const offset = (i: number, at: number): number => 100_000 + (40 * i + at) * 1_001;
    await flood(2_000, (i) => Buffer.concat(Array.from({ length: 40 }, (_, at) => cryptoFrame(offset(i, at), 1_000))));
    await until('the connection to be closed', () => accepted[0]?.closed !== undefined);
    expect(accepted[0]?.closed).to.include(closeFor(CRYPTO_BUFFER_EXCEEDED));
    expect(buffers.usedBytes).to.equal(0);
  });

  it('cannot deny service to others with path challenges (CVE-2023-6193)', async () => {
    const honest = await connect(await endpoint('client', 'honest'), server).open();
    await flood(200, (i) => Buffer.concat(Array.from({ length: 4_800 }, (_, at) => pathChallenge(i * 4_800 + at))));
    expect(await echo(honest, 'still serving')).to.equal('still serving');
  });
});
