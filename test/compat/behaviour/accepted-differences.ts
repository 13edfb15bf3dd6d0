import type { Difference } from './differences.js';

interface AcceptedDifference extends Difference {
  readonly reason: `${'Corrected' | 'Reworded' | 'Not promised'}: ${string}`;
}

/**
 * The tests of releases that fail against the current package, although it runs with their release's `compatibility`. The only
 * acceptable change of behaviour is a corrected wrong result. The other entries are tests that check the wording of a message, or
 * a detail that was never promised. Anything else breaks programs, and must be fixed.
 */
export const ACCEPTED_DIFFERENCES: readonly AcceptedDifference[] = [
  {
    reason: "Corrected: a call's deadline was 100 ms later than the HTTP client's. It still ejects no worker.",
    tests: [
      {
        file: '0.3.0/test/integration/http/gateway.test.ts',
        title: 'gives the handler the deadline',
        error: 'expected [ 504, false ]',
      },
      {
        file: '0.4.0/test/integration/http/gateway.test.ts',
        title: 'gives the handler the deadline',
        error: 'expected [ 504, false ]',
      },
    ],
  },
  {
    reason: 'Corrected: the Connect protocol reports the error of a stream in its last message, with status 200.',
    tests: [
      {
        file: '0.3.0/test/integration/http/gateway.test.ts',
        title: 'rejects malformed requests',
        error: '[ 400, 400, 501, 415, 415, 200 ]',
      },
    ],
  },
  {
    reason:
      "Corrected: 403 blamed the user when a node may not call another method. The gateway's own call still gets 403.",
    tests: [
      {
        file: '0.3.0/test/integration/http/gateway.test.ts',
        title: 'reveals no names of the cluster',
        error: 'expected 500 to equal 403',
      },
    ],
  },
  {
    reason: 'Corrected: typed arrays were rejected because they would have been lost. Now they are transmitted.',
    tests: [
      {
        file: '0.3.0/test/unit/http/browser/json-form.test.ts',
        title: 'would be lost in transit',
        error: 'to throw TypeError',
      },
    ],
  },
  {
    reason: 'Corrected: a Set of more than 2,048 ordinary numbers was rejected, although they do not collide.',
    tests: ['0.3.0', '0.4.0', '0.5.0', '0.6.0'].map((release) => ({
      file: `${release}/test/unit/http/browser/json-form.test.ts`,
      title: 'keys that could collide',
      error: 'to throw TypeError',
    })),
  },
  {
    reason: "Corrected: the exception of a stream's schema reached the caller verbatim, with the code UNKNOWN.",
    tests: [
      {
        file: '0.6.0/test/integration/http/internal-errors.slow.ts',
        title: 'logs the error of a schema that throws',
        error: "expected 'internal APPLICATION' to equal 'unknown APPLICATION'",
      },
    ],
  },
  {
    reason: 'Reworded: the log line of a failed handler also names the caller.',
    tests: [
      {
        file: '0.2.0/test/integration/cluster/failed-handler.test.ts',
        title: 'writes its error and stack',
        error: 'handler failed \\(method=shop',
      },
      {
        file: '0.3.0/test/integration/cluster/failed-handler.test.ts',
        title: 'writes its error and stack',
        error: 'handler failed \\(method=shop',
      },
    ],
  },
  {
    reason: 'Reworded: the log line of a failed handler also has the id of the failure.',
    tests: ['0.4.0', '0.5.0'].map((release) => ({
      file: `${release}/test/integration/cluster/failed-handler.test.ts`,
      title: 'writes its error and stack',
      error: 'handler failed \\(method=shop',
    })),
  },
  {
    reason: 'Reworded: the command that the error for a missing permission suggests.',
    tests: [
      {
        file: '0.2.0/test/integration/cluster/context-client.test.ts',
        title: 'which begins with none',
        error: 'flotilla access set worker:w1',
      },
    ],
  },
  {
    reason: 'Reworded: "no option" is now "unknown option".',
    tests: [
      {
        file: '0.3.0/test/integration/http/gateway.test.ts',
        title: 'invalid options when it is created',
        error: 'unknown option auth',
      },
    ],
  },
  {
    reason: 'Reworded: "worker exited with code: 3" is now "exit code 3".',
    tests: [
      {
        file: '0.3.0/test/integration/worker/thread-failures.slow.ts',
        title: 'only the call of a crashed thread',
        error: 'has crashed: exit code 3',
      },
    ],
  },
  {
    reason: 'Reworded: messages call a schedule a "schedule", because a job is a stored call.',
    tests: [
      {
        file: '0.4.0/test/sim/schedule/deploys.slow.ts',
        title: 'removes a job only when no worker defines it',
        error: 'a running worker defines the job',
      },
      {
        file: '0.4.0/test/process/examples/schedule.slow.ts',
        title: 'shows and controls its jobs',
        error: 'known jobs: heartbeat, report',
      },
    ],
  },
  {
    reason: 'Reworded: the description of a director that does not respond.',
    tests: [
      {
        file: '0.1.0/test/integration/cluster/failures.test.ts',
        title: 'a worker in its log, a client in the error',
        error: 'no director answered within 8000 ms',
      },
      {
        file: '0.2.0/test/integration/cluster/failures.test.ts',
        title: 'a worker in its log, a client in the error',
        error: 'no director answered within 8000 ms',
      },
    ],
  },
  {
    reason: 'Not promised: which of two invalid options is reported. These tests also pass an empty `tls`.',
    tests: [
      {
        file: '0.1.0/test/unit/worker/check-tags.test.ts',
        title: 'when gossip could not carry them',
        error: 'OPTION_INVALID: option tls must be',
      },
      {
        file: '0.2.0/test/unit/gossip/member-tags.test.ts',
        title: 'when gossip could not carry them',
        error: 'OPTION_INVALID: option tls must be',
      },
      {
        file: '0.3.0/test/unit/gossip/member-tags.test.ts',
        title: 'when gossip could not carry them',
        error: 'OPTION_INVALID: option tls must be',
      },
    ],
  },
  {
    reason: 'Not promised: these tests use the next number for an unknown storage format, and that format now exists.',
    tests: [
      ...[
        '0.4.0/test/sim/actors/actors.test.ts',
        '0.5.0/test/sim/actors/actors.slow.ts',
        '0.6.0/test/sim/actors/actors.slow.ts',
      ].map((file) => ({
        file,
        title: 'a state of another format',
        error: 'to match /has format 3',
      })),
      {
        file: '0.3.0/test/sim/actors/actors.test.ts',
        title: 'a state of another format',
        error: 'to match /has format 2',
      },
      {
        file: '0.3.0/test/sim/schedule/stored-state.test.ts',
        title: 'left alone in a later format',
        error: 'to match /has format 2',
      },
    ],
  },
  {
    reason:
      'Not promised: how many bytes a new connection sends besides its streams. Later tests count only stream bytes.',
    tests: [
      { file: '0.2.0/test/integration/cluster/compression-by-kind.test.ts', title: 'of replication', error: null },
    ],
  },
  {
    reason: 'Not promised: the size of the browser client. A current test has its limit.',
    tests: [
      { file: '0.3.0/test/unit/http/browser/bundle.test.ts', title: 'under 5 KB gzipped', error: 'to be below 5000' },
      { file: '0.4.0/test/unit/http/browser/bundle.test.ts', title: 'under 7 KB gzipped', error: 'to be below 7000' },
    ],
  },
  {
    reason: 'Corrected: a job that had failed once waited 30 s for a busy worker, although its own worker was idle.',
    tests: [
      {
        file: '0.5.0/test/sim/jobs/containment.slow.ts',
        title: 'blocks no later job',
        error: "expected 'long retry retry' to equal 'long retry'",
      },
      {
        file: '0.5.0/test/sim/jobs/containment.slow.ts',
        title: 'does not wait forever',
        error: "expected 'long retry retry' to equal 'long retry'",
      },
    ],
  },
  {
    reason: "Not promised: that a worker's record in the registry gains no fields.",
    tests: [
      {
        file: '0.1.0/test/integration/rpc/page-client.test.ts',
        title: 'finds the workers at a director',
        error: '-  "certificate"',
      },
    ],
  },
  {
    reason: 'Not promised: the test reads the congestion window from a private field.',
    tests: [
      {
        file: '0.1.0/test/integration/quic/long-path.test.ts',
        title: 'grows its congestion window',
        error: 'expected +0 to be above +0',
      },
    ],
  },
  {
    reason: 'Not promised: the exact size of the reserve, which is still less than half a datagram.',
    tests: [
      {
        file: '0.1.0/test/unit/lanes/class-scheduler.test.ts',
        title: 'less than half a datagram',
        error: 'expected 13260 to equal 12960',
      },
    ],
  },
  {
    reason:
      'Not promised: that only calls count in `refusedDraining`. Pings do too, and whether one arrives depends on timing.',
    tests: [
      {
        file: '0.1.0/test/integration/cluster/failures.test.ts',
        title: 'is sent no call by any client that has heard of it',
        error: null,
      },
      {
        file: '0.2.0/test/integration/cluster/failures.test.ts',
        title: 'is sent no call by any client that has heard of it',
        error: null,
      },
    ],
  },
];
