import { expect } from 'chai';
import { Cluster, type Implementation, inProcesses, inThreads, silentLogger } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { errorOf } from '../cluster/support.js';
import { Dying, SECRET } from './dying-handlers.js';

const HANDLERS = new URL('./dying-handlers.js', import.meta.url);
const NO_EJECTION = { outlier: { consecutiveFailures: 0 } };

describe('the death of a runner', () => {
  const start = (service: Implementation) =>
    Cluster.local({ workers: 1, services: [service], operators: ['client1'], logger: silentLogger });

  for (const [kind, service, how, summary] of [
    ['thread', inThreads(Dying, HANDLERS, { threads: 1 }), 'exit', 'exited with code 3'],
    [
      'process',
      inProcesses(Dying, HANDLERS, { processes: 1 }),
      'SIGKILL',
      'was killed by SIGKILL, possibly by the OOM killer',
    ],
  ] as const) {
    it(`is named in the errors of calls and jobs, without the text of an exception, for a ${kind}`, async () => {
      await using cluster = await start(service);
      const client = await cluster.client(NO_EJECTION);
      const dying = client.service(Dying);
      const failure = (method: string, what: string) => ({
        code: 'INTERNAL',
        reason: 'HANDLER_FAILED',
        message: `the handler of dying.${method} failed: its ${kind} ${what}`,
      });
      expect(await errorOf(dying.call(how))).to.include({ retryable: false, ...failure('call', summary) });
      expect(await errorOf(dying.batch('exit'))).to.include(failure('batch', 'exited with code 3'));
      expect(await errorOf(dying.stream('reject')[Symbol.asyncIterator]().next())).to.include(
        failure('stream', 'crashed with an unhandled promise rejection'),
      );

      const job = await jobs(client).service(Dying).call('throw', { attempts: 1 });
      await errorOf(job.result());
      const stored = (await job.status())?.error;
      expect(stored).to.include(failure('call', 'crashed with an uncaught exception'));
      expect(stored?.cause).to.include(SECRET);
    });
  }
});
