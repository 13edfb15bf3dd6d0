import type { Difference } from './differences.js';

/**
 * The tests of releases that fail against the current package. Only four causes are acceptable: two releases contradict each other
 * and a setting selects between them, a wrong result was corrected, a message was reworded, or the test checks a detail that was
 * never promised. Anything else breaks programs, and must be fixed.
 */
export const ACCEPTED_DIFFERENCES: readonly Difference[] = [
  {
    reason: "Contradiction: 0.3.0 keeps references and class instances in an actor's state. Set `copyState: 'always'`.",
    tests: [
      { file: '0.4.0/test/sim/actors/state.test.ts', title: 'work that a failed call has left', error: 'cents: -50' },
      { file: '0.4.0/test/sim/actors/state.test.ts', title: 'nothing of a later call', error: "[ 'stream', 'call' ]" },
      { file: '0.4.0/test/sim/actors/state.test.ts', title: 'after a save as after a reload', error: "'Note'" },
    ],
  },
  {
    reason: "Contradiction: in 0.3.0, a detached program outlives its thread. Set `killPrograms: 'all'`.",
    tests: [
      {
        file: '0.4.0/test/integration/worker/thread-failures.slow.ts',
        title: 'kills the programs of a handler that exits, in threads',
        error: null,
      },
      {
        file: '0.4.0/test/integration/worker/thread-failures.slow.ts',
        title: 'kills the programs of a handler that it stops, in threads',
        error: null,
      },
    ],
  },
  {
    reason: 'Contradiction: 0.3.0 ends a thread with an addon that hangs in JavaScript. Raise `graceMs`.',
    tests: [
      {
        file: '0.4.0/test/integration/worker/thread-failures.slow.ts',
        title: 'replaces stuck threads that have an addon without terminating them',
        error: 'expected a rejection',
      },
    ],
  },
  {
    reason: "Contradiction: 0.4.0 gives certificates equal shares of a pool. Set `rpc.slotOrder: 'priority'`.",
    tests: [
      {
        file: '0.3.0/test/sim/queue/queue.test.ts',
        title: 'starts calls by priority',
        error: 'expected [ +0, 2, 6, 3, 4, 5, 1 ]',
      },
      {
        file: '0.3.0/test/sim/queue/queue.test.ts',
        title: 'keeps a slot reserved while',
        error: 'expected [ +0, 2, 1 ]',
      },
    ],
  },
  {
    reason:
      'Contradiction: in 0.4.0, the workers of a local cluster may call services. Remove `call:*` from their rule.',
    tests: [
      {
        file: '0.2.0/test/integration/cluster/context-client.test.ts',
        title: 'which begins with none',
        error: 'expected a rejection',
      },
      {
        file: '0.3.0/test/integration/cluster/context-client.test.ts',
        title: 'none by default',
        error: 'expected a rejection',
      },
    ],
  },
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
    reason:
      'Corrected: a call that no runner can take has not failed in a handler. It waits for a worker that is ready.',
    tests: [
      {
        file: '0.4.0/test/integration/worker/thread-failures.slow.ts',
        title: 'fails calls while a replacement cannot load the module',
        error: null,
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
    reason: 'Not promised: these tests use 2 as the number of an unknown storage format, and format 2 now exists.',
    tests: [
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
    reason: 'Not promised: the size of the browser client. A current test has its limit.',
    tests: [
      { file: '0.3.0/test/unit/http/browser/bundle.test.ts', title: 'under 5 KB gzipped', error: 'to be below 5000' },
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
