import assert from 'node:assert/strict';
import { type Connection, TRAFFIC_CLASSES, type TrafficClass } from '../../transport/index.js';
import { ContractHarness, type MakePair, opened, type ShortTimeouts } from './harness.js';
import { openRecorded, type RecordingConnection, type RecordingStream, write } from './recording-handlers.js';

/** Tests that keep connections busy for longer than their timeouts. */
export function enduranceTests(makePair: MakePair): void {
  for (const keepsAlive of [true, false]) {
    it(`stays open in each direction and class, ${keepsAlive ? 'with' : 'without'} keep-alives`, async () => {
      for (let timeoutMs = TIMEOUT_MS_MIN; ; timeoutMs *= 2) {
        const keepAliveMs = keepsAlive ? timeoutMs / 4 : 0;
        const timeouts = { idleTimeoutMs: timeoutMs, handshakeTimeoutMs: timeoutMs, keepAliveMs };
        const harness = new ContractHarness(await makePair(timeouts));
        try {
          await keepBusy(harness, timeouts);
          return;
        } catch (error) {
          // On a busy machine, this process may stall for so long that a timeout is justified.
          if (harness.longestPassMs < timeoutMs / 8 || timeoutMs >= TIMEOUT_MS_MAX) throw error;
        } finally {
          await harness.close();
        }
      }
    });
  }
}

/** Runs all kinds of traffic concurrently, each on its own connection. */
async function keepBusy(harness: ContractHarness, { idleTimeoutMs }: ShortTimeouts): Promise<void> {
  const flows: Flow[] = [];
  let stepMs = 0;
  const step = (): void => {
    if (harness.nowMs() < stepMs) return;
    stepMs = harness.nowMs() + idleTimeoutMs / 10;
    for (const flow of flows) flow.step();
  };
  for (const sender of ['client', 'server'] as const) {
    for (const trafficClass of TRAFFIC_CLASSES) {
      for (const start of [oneWayStream, answeredStreams]) {
        const { connection, handler, server, serverConnection } = await harness.open();
        const [from, to] = sender === 'client' ? [connection, server] : [serverConnection, handler];
        const name = `${start.name} from the ${sender}, class ${trafficClass}`;
        flows.push({ name, ends: [handler, server], ...start(from, to, trafficClass) });
        step();
      }
    }
  }
  const expectOpen = (): void => {
    const closed = flows.filter(({ ends }) => ends.some(({ closes }) => closes.length > 0));
    assert.deepEqual(
      closed.map(({ name, ends }) => `${name}: ${ends.flatMap(({ closes }) => closes)[0]?.message}`),
      [],
    );
  };
  const endMs = harness.nowMs() + 2.5 * idleTimeoutMs;
  await harness.until('the timeouts have passed', () => {
    step();
    return harness.nowMs() >= endMs;
  });
  await harness.until('everything has arrived', () => {
    expectOpen();
    return flows.every((flow) => flow.isDelivered());
  });
}

/** One stream, on which the receiver sends nothing. */
function oneWayStream(from: Connection, to: RecordingConnection, trafficClass: TrafficClass): Traffic {
  const { stream } = opened(from, trafficClass);
  let sentBytes = 0;
  return {
    step: () => {
      write(stream, MESSAGE);
      sentBytes += MESSAGE.length;
    },
    isDelivered: () => sentBytes > 0 && to.streams[0]?.sizeBytes === sentBytes,
  };
}

/** Short streams, so that the receiver keeps granting new ones. */
function answeredStreams(from: Connection, to: RecordingConnection, trafficClass: TrafficClass): Traffic {
  const requests: RecordingStream[] = [];
  to.serve = (request) => {
    request.react = (_data, fin) => fin && request.stream?.end();
  };
  return {
    step: () => {
      const request = openRecorded(from, trafficClass);
      if (request === undefined) return;
      requests.push(request);
      write(request.stream, MESSAGE);
      request.stream.end();
    },
    isDelivered: () => requests.length > 0 && requests.every(({ fins }) => fins === 1),
  };
}

interface Traffic {
  step(): void;
  isDelivered(): boolean;
}

interface Flow extends Traffic {
  readonly name: string;
  readonly ends: readonly RecordingConnection[];
}

const MESSAGE = 'still busy';
const TIMEOUT_MS_MIN = 500;
/** A run then takes 10 s, and stays within the harness's limit for one wait. */
const TIMEOUT_MS_MAX = 4_000;
