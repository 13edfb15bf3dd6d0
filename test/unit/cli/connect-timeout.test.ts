import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { RpcError } from '../../../src/base/index.js';
import { type ConnectAttempt, waitForDirector } from '../../../src/cli/connect-timeout.js';
import type { ConnectFlags } from '../../../src/cli/input/shared-options.js';
import type { PortState } from '../../../src/cli/port-check.js';

const FLAGS: ConnectFlags = { certs: 'certs', connect: ['127.0.0.1:7401'], json: false, logLevel: 'warn' };
const SILENCE = RpcError.of('CONNECT_FAILED', 'no director answered');

/** The timeouts of all attempts, the progress lines, and the final message if every attempt fails. */
async function failure(port: PortState, flags: Partial<ConnectFlags> = {}, error = SILENCE) {
  const timeoutsMs: number[] = [];
  const lines: string[] = [];
  const connect = async ({ timeoutMs }: ConnectAttempt): Promise<never> => {
    timeoutsMs.push(timeoutMs);
    throw error;
  };
  const options = { checkPorts: async () => port, report: (line: string) => void lines.push(line) };
  const { message } = await waitForDirector({ ...FLAGS, ...flags }, connect, options).catch((thrown: Error) => thrown);
  return { timeoutsMs, lines, message };
}

describe('A command that waits for a director', () => {
  it('fails quickly and advises starting a cluster where nothing listens', async () => {
    const guess = 'no connection to director (127.0.0.1:7401): no response yet; the peer may be slow';
    const { timeoutsMs, message } = await failure(
      'closed',
      {},
      RpcError.of('CONNECT_FAILED', `no director answered: ${guess}`),
    );
    expect(timeoutsMs).to.deep.equal([5_000]);
    expect(message).to.match(/^no director answered; nothing listens there: start a cluster with `flotilla up`/);
  });

  it('waits longer where a process listens, and reports it as slow', async () => {
    const { timeoutsMs, lines, message } = await failure('open');
    expect(timeoutsMs).to.deep.equal([5_000, 30_000]);
    expect(lines).to.have.length(1);
    expect(message).to.match(/slow or paused; wait longer with --connect-timeout$/);
    expect((await failure('open', { json: true })).lines).to.deep.equal([]);
  });

  it('names all causes where the machine does not answer', async () => {
    const { timeoutsMs, message } = await failure('unknown');
    expect(timeoutsMs).to.deep.equal([5_000]);
    expect(message).to.match(/slow, paused or unreachable.*--connect-timeout$/);
  });

  it('honours the configured handshake timeout, unless nothing listens', async () => {
    const dir = mkdtempSync(join(tmpdir(), 'flotilla-connect-'));
    const config = join(dir, 'flotilla.toml');
    try {
      writeFileSync(config, 'preset = "wan"\n');
      expect((await failure('unknown', { config })).timeoutsMs).to.deep.equal([5_000, 15_000]);
      writeFileSync(config, '[transport]\nhandshake_timeout_ms = "1m"\n');
      expect((await failure('open', { config })).timeoutsMs).to.deep.equal([5_000, 60_000]);
      expect((await failure('closed', { config })).timeoutsMs).to.deep.equal([5_000]);
    } finally {
      rmSync(dir, { recursive: true });
    }
  });

  it('waits exactly as long as --connect-timeout says', async () => {
    for (const port of ['open', 'closed', 'unknown'] as const) {
      expect((await failure(port, { connectTimeout: 90_000 })).timeoutsMs).to.deep.equal([90_000]);
    }
  });

  it('stays within a --timeout that was given for the whole command', async () => {
    const { timeoutsMs, message } = await failure('open', { timeout: 8_000, hasCommandTimeout: true });
    expect(timeoutsMs).to.deep.equal([5_000, 3_000]);
    expect(message).to.contain('--timeout and --connect-timeout');
    expect((await failure('open', { timeout: 8_000 })).timeoutsMs).to.deep.equal([5_000, 30_000]);
  });

  it('does not blame a slow director for a path that drops large packets', async () => {
    const error = RpcError.of('CONNECT_FAILED', 'no director answered: packets too large');
    expect((await failure('open', {}, error)).message).to.equal(error.message);
  });

  it('does not call a director slow that has answered with an error', async () => {
    const error = RpcError.of('CONNECT_FAILED', 'no snapshot', { cause: RpcError.of('NO_LEADER', 'no leader') });
    const { timeoutsMs, message } = await failure('open', {}, error);
    expect(timeoutsMs).to.deep.equal([5_000]);
    expect(message).to.contain('the director is running: see `flotilla status`');
  });
});
