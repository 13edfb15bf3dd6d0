import { expect } from 'chai';
import { formatProblem, type NodeReport } from '../../../src/admin/index.js';
import { type RpcCode, RpcError } from '../../../src/base/index.js';
import { RecentOutcomes } from '../../../src/node/activity-outcomes.js';
import { MethodFaults } from '../../../src/rpc/server/method-faults.js';
import { problemsOf } from '../../support/diagnose.js';
import { retainedBytes } from '../../support/heap.js';

const START_MS = 1_800_000_000_000;
const STEP_MS = 15_000;

/** Workers that serve `shop.pay`, each with the record that a real one keeps. */
class Shop {
  wallMs = START_MS;
  readonly workers;

  constructor(count: number) {
    this.workers = Array.from({ length: count }, () => ({
      outcomes: { method: 'shop.pay', served: 0, openStreams: 0, faults: new MethodFaults() },
      recent: new RecentOutcomes(STEP_MS),
    }));
  }

  serve(worker: number, calls = 1): void {
    this.workers[worker]!.outcomes.served += calls;
  }

  fail(worker: number, calls = 1, message = 'no database', code: RpcCode = 'INTERNAL'): void {
    const error = new RpcError(code, message);
    for (let call = 0; call < calls; call++) this.workers[worker]!.outcomes.faults.record(error, this.wallMs, {});
  }

  run(seconds: number, eachSecond?: () => void): void {
    for (let second = 0; second < seconds; second++) {
      eachSecond?.();
      this.wallMs += 1_000;
      if (this.wallMs % STEP_MS !== 0) continue;
      for (const { recent, outcomes } of this.workers) recent.step([outcomes], this.wallMs);
    }
  }

  problems(hasMessages = true) {
    const reports = this.workers.map(({ recent, outcomes }, at) => {
      const recentCalls = recent.report([outcomes], this.wallMs, hasMessages);
      return { member: { id: `w${at}`, role: 'worker' }, activity: { paths: [], stats: {}, recentCalls } };
    });
    return problemsOf({ answering: [], silent: [] }, [], this.wallMs, reports as unknown as NodeReport[]);
  }
}

describe('the diagnosis of failing calls', () => {
  it('names the method, the workers, the codes, the latest error and the beginning', () => {
    const shop = new Shop(3);
    shop.fail(0, 1, 'too late', 'DEADLINE_EXCEEDED');
    shop.serve(2, 4);
    shop.run(5);
    shop.fail(1, 3);
    shop.serve(1);
    const [problem, ...others] = shop.problems();
    expect(others).to.deep.equal([]);
    expect(problem).to.include({
      state: 'degraded',
      what: 'calls of `shop.pay` fail on w0, w1 with DEADLINE_EXCEEDED, INTERNAL',
      sinceMs: START_MS,
    });
    expect(problem?.calls).to.deep.equal({
      method: 'shop.pay',
      workers: ['w0', 'w1'],
      failed: 4,
      total: 5,
      codes: [
        { code: 'INTERNAL', count: 3 },
        { code: 'DEADLINE_EXCEEDED', count: 1 },
      ],
      latest: { worker: 'w1', code: 'INTERNAL', atMs: shop.wallMs, message: 'no database', failureId: undefined },
    });
  });

  it('ignores two failures, and occasional ones among many calls', () => {
    const shop = new Shop(50);
    shop.fail(0, 2);
    expect(shop.problems()).to.deep.equal([]);
    for (let worker = 0; worker < 50; worker++) shop.serve(worker, 10);
    for (let worker = 1; worker < 10; worker++) shop.fail(worker);
    expect(shop.problems()).to.deep.equal([]);
  });

  it('reports a busy method within seconds, keeps the beginning, and forgets it about a minute after its recovery', () => {
    const shop = new Shop(1);
    shop.run(600, () => {
      shop.serve(0, 99);
      shop.fail(0);
    });
    expect(shop.problems()).to.deep.equal([]);
    const beganMs = shop.wallMs;
    shop.run(3, () => shop.fail(0, 100));
    expect(shop.problems()).to.have.length(1);
    shop.run(600, () => shop.fail(0, 100));
    expect(shop.problems()[0]?.sinceMs).to.equal(beganMs);
    shop.run(75, () => shop.serve(0, 100));
    expect(shop.problems()).to.deep.equal([]);
  });

  it('finds one bad worker among many good ones, also while clients avoid it', () => {
    const shop = new Shop(100);
    const serveOthers = (): void => {
      for (let worker = 1; worker < 100; worker++) shop.serve(worker, 100);
    };
    shop.run(100, serveOthers);
    shop.fail(0, 5);
    shop.fail(1);
    shop.run(300, serveOthers);
    expect(shop.problems().map(({ calls }) => calls?.workers)).to.deep.equal([['w0']]);
  });

  for (const [where, workers] of [
    ['the same worker', [0, 0, 0]],
    ['another worker each time', [0, 1, 2]],
  ] as const) {
    it(`finds a rare method that always fails, on ${where}, until it succeeds`, () => {
      const shop = new Shop(3);
      shop.serve(0);
      for (const worker of workers) {
        shop.run(1_200);
        expect(shop.problems()).to.deep.equal([]);
        shop.fail(worker);
      }
      shop.run(600);
      expect(shop.problems()[0]).to.include({ sinceMs: START_MS + 1_200_000 });
      shop.serve(0);
      expect(shop.problems()).to.deep.equal([]);
      shop.run(600);
      expect(shop.problems()).to.deep.equal([]);
    });
  }

  it('reports a daily method for an hour after each further failure', () => {
    const shop = new Shop(1);
    shop.fail(0, 3);
    shop.run(3_601);
    expect(shop.problems()).to.deep.equal([]);
    shop.run(80_000);
    shop.fail(0);
    expect(shop.problems()[0]?.calls).to.include({ failed: 4, total: 4 });
  });

  it('dates new trouble from its own beginning', () => {
    const shop = new Shop(1);
    shop.fail(0, 3);
    shop.serve(0);
    shop.run(600);
    shop.fail(0, 3);
    expect(shop.problems()[0]?.sinceMs).to.equal(shop.wallMs);
  });

  it('takes a stream that stays open for a recovery', () => {
    const shop = new Shop(1);
    shop.fail(0, 3);
    shop.workers[0]!.outcomes.openStreams = 1;
    expect(shop.problems()).to.have.length(1);
    shop.run(61);
    expect(shop.problems()).to.deep.equal([]);
  });

  it('limits a message, also within a surrogate pair, and escapes it for a terminal', () => {
    const shop = new Shop(1);
    shop.fail(0, 3, `\u001b[2J\n\ud800${'😀'.repeat(400)}`);
    const [problem] = shop.problems();
    expect(problem?.calls?.latest.message).to.equal(`\u001b[2J\n\ufffd${'😀'.repeat(252)}\ufffd…`);
    const lines = formatProblem('DEGRADED', problem!, shop.wallMs + 2_000).split('\n');
    expect(lines).to.have.length(2);
    expect(lines[1]).to.match(
      /^ {2}3 of 3 recent calls have failed, the latest on w0, 2.* ago: INTERNAL: \\u001b\[2J\\n/,
    );
  });

  it('keeps neither the error nor the text of which its message is a part', () => {
    const record = (): MethodFaults => {
      const faults = new MethodFaults();
      const text = Array.from({ length: 50_000 }, (_, at) => at).join();
      faults.record(new RpcError('INTERNAL', text.slice(0, 100), { cause: text }), START_MS, {});
      return faults;
    };
    expect(retainedBytes(record, 50)).to.be.below(50_000);
  });

  it('has everything but the message if workers withhold it', () => {
    const shop = new Shop(1);
    shop.fail(0, 3);
    const [problem] = shop.problems(false);
    expect(problem?.calls).to.include({ failed: 3 });
    expect(JSON.stringify(problem)).to.not.include('no database');
    expect(formatProblem('DEGRADED', problem!, shop.wallMs)).to.include('INTERNAL: (only administrators see');
  });
});
