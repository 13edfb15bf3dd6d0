import { expect } from 'chai';
import { RpcError } from '../../../../src/base/index.js';
import { WriteWindows } from '../../../../src/metadata/store/write-windows.js';
import type { CommandSettle, WritePriority } from '../../../../src/raft/index.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

describe('the write window of a user', () => {
  /** One write fills a window. */
  function start() {
    const clock = new SimulatedClock();
    const windows = new WriteWindows(clock, 8);
    const proposed = new Map<string, CommandSettle>();
    const rejected: string[] = [];
    const write = (
      name: string,
      timeoutMs = 60_000,
      priority: WritePriority = 'normal',
      request = new Uint8Array(1),
    ): void => {
      const settle = {
        resolve: () => undefined,
        reject: ({ reason }: RpcError) => void rejected.push(`${name} ${reason}`),
      };
      windows.submit(
        name[0]!,
        (_request, _options, own) => proposed.set(name, own),
        request,
        { timeoutMs, priority },
        settle,
      );
    };
    return { clock, windows, proposed, rejected, write };
  }

  it('holds back only its own writes of that priority, in order and until their timeout', async () => {
    const { clock, proposed, rejected, write } = start();
    write('a1');
    write('a2', 100);
    write('a3');
    write('a4');
    write('a5', 100, 'high');
    write('b1');
    await clock.advance(100);
    expect(rejected).to.deep.equal(['a2 PROPOSALS_FULL']);
    proposed.get('a1')!.resolve(new Uint8Array());
    expect([...proposed.keys()]).to.deep.equal(['a1', 'a5', 'b1', 'a3']);
  });

  it('stays occupied for a second by a write that may still be executed', async () => {
    const { clock, proposed, write } = start();
    write('a1', 1);
    write('a2');
    proposed.get('a1')!.reject(RpcError.of('PROPOSAL_UNKNOWN', 'late'));
    await clock.advance(999);
    expect(proposed.has('a2')).to.equal(false);
    await clock.advance(1);
    expect(proposed.has('a2')).to.equal(true);
  });

  it('lets 128 MiB wait', () => {
    const { rejected, write } = start();
    const request = new Uint8Array(2 ** 20);
    for (let at = 0; at <= 129; at += 1) write(`a${at}`, 60_000, 'normal', request);
    expect(rejected).to.deep.equal(['a129 PROPOSALS_FULL']);
  });

  it('passes on the immediate rejections of a long backlog without recursion', () => {
    const { windows, proposed, write } = start();
    write('a1');
    const full = RpcError.of('DISK_FULL', 'full');
    let rejections = 0;
    const settle = { resolve: () => undefined, reject: () => void rejections++ };
    for (let at = 0; at < 20_000; at += 1) {
      windows.submit(
        'a',
        (_request, _options, own) => own.reject(full),
        new Uint8Array(1),
        { timeoutMs: 1_000 },
        settle,
      );
    }
    proposed.get('a1')!.resolve(new Uint8Array());
    expect(rejections).to.equal(20_000);
  });
});
