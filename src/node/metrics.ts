import { chainExpiry, type LoopMeter, processHealth } from '../base/index.js';
import { countersOf, durations, type Metric, type Sample, single } from '../observability/index.js';
import type { MethodLatency } from '../rpc/index.js';
import { droppedLines } from '../system/index.js';
import type { BufferBudget, NodeEndpoint, TrafficClass } from '../transport/index.js';
import type { NodeRuntime } from './runtime.js';
import { VERSION } from './version.js';

/** The metrics of every node: version, certificate, event loop and sockets. */
export function commonMetrics(runtime: NodeRuntime, role: string): Metric[] {
  const { endpoint, bulkEndpoint, loop, clock, identity } = runtime;
  return [
    info('build_info', 'Always 1; the labels give the version and role of the node.', {
      version: VERSION,
      role,
      id: identity.id,
    }),
    ...certificateMetrics(endpoint),
    ...loopMetrics(loop, clock.nowMs()),
    single('gauge', 'cpu_starvation_factor', STARVATION_HELP, processHealth(clock).starvationFactor),
    single('counter', 'log_dropped_lines_total', 'Output lines that were not read in time.', droppedLines.total),
    ...bufferMetrics(runtime.buffers),
    ...transportMetrics(endpoint),
    ...endpointMetrics(endpoint, bulkEndpoint),
  ];
}

function certificateMetrics({ identity, issuerExpiry }: NodeEndpoint): Metric[] {
  if (identity === undefined) return [];
  const seconds = chainExpiry(identity.notAfterMs, issuerExpiry).notAfterMs / 1_000;
  const chain = single(
    'gauge',
    'certificate_expiry_timestamp_seconds',
    'When the certificate or a CA expires.',
    seconds,
  );
  if (issuerExpiry === undefined) return [chain];
  const { kind, subject, notAfterMs } = issuerExpiry;
  const samples = [{ labels: { kind, subject }, value: notAfterMs / 1_000 }];
  const help = 'When the first CA of the certificate expires.';
  return [chain, { name: 'ca_expiry_timestamp_seconds', type: 'gauge', help, samples }];
}

export function callDurations(name: string, help: string, calls: readonly MethodLatency[]): Metric {
  const labelled = calls.map(({ method, trafficClass, code, latency }) => {
    return { labels: { method, class: trafficClass, code }, latency };
  });
  return durations(name, help, labelled);
}

function info(name: string, help: string, labels: Readonly<Record<string, string>>): Metric {
  return { name, type: 'gauge', help, samples: [{ labels, value: 1 }] };
}

function loopMetrics(loop: LoopMeter | undefined, nowMs: number): Metric[] {
  const delay = loop?.delayMs(nowMs);
  if (delay === undefined) return [];
  const samples = Object.entries({ 50: delay.p50Ms, 99: delay.p99Ms, 100: delay.maxMs });
  return [
    {
      name: 'event_loop_delay_seconds',
      type: 'gauge',
      help: 'Recent event-loop delay, by percentile.',
      samples: samples.map(([percentile, ms]) => ({ labels: { percentile }, value: ms / 1_000 })),
    },
  ];
}

function bufferMetrics(buffers: BufferBudget | undefined): Metric[] {
  if (buffers === undefined) return [];
  const { totalBytes, bytesMax, unreadBytes, queuedBytes, heldBytes } = buffers;
  return [
    single('gauge', 'buffer_fullness_ratio', 'The used fraction of the buffer memory.', totalBytes / bytesMax),
    single('gauge', 'unread_message_bytes', 'Received messages that wait for their readers.', unreadBytes),
    single(
      'gauge',
      'queued_message_bytes',
      'Messages that wait for their reader, the link or buffer memory.',
      queuedBytes + heldBytes,
    ),
  ];
}

function transportMetrics(endpoint: NodeEndpoint): Metric[] {
  const status = endpoint.transportStatus?.();
  if (status === undefined) return [];
  const { engine = 'none', tcpConnections } = status;
  return [
    info('transport_info', 'Always 1; the label names the QUIC engine: addon, matrixai or none.', { engine }),
    single('gauge', 'tcp_connections', 'Connections that use TLS over TCP instead of QUIC.', tcpConnections),
  ];
}

function endpointMetrics(main: NodeEndpoint, bulk: NodeEndpoint | undefined): Metric[] {
  const endpoints = bulk === undefined ? [main] : [main, bulk];
  const [ofMain = [], ofBulk = []] = endpoints.map(({ counters }, at) => {
    const sockets = Object.entries(counters).filter(([name]) => !PER_CLASS_COUNTERS.has(name));
    return countersOf(Object.fromEntries(sockets), '', { socket: at === 0 ? 'main' : 'bulk' });
  });
  return [
    ...ofMain.map((metric, at) => ({ ...metric, samples: [...metric.samples, ...(ofBulk[at]?.samples ?? [])] })),
    resumedShare(endpoints),
    streamBytes('Sent', endpoints),
    streamBytes('Received', endpoints),
  ];
}

function resumedShare(endpoints: readonly NodeEndpoint[]): Metric {
  const resumed = endpoints.reduce((sum, { counters }) => sum + counters.handshakesResumed, 0);
  const all = endpoints.reduce((sum, { counters }) => sum + counters.handshakesFull, resumed);
  const help = 'The fraction of handshakes since the start that resumed a TLS session.';
  return single('gauge', 'handshakes_resumed_ratio', help, all === 0 ? 0 : resumed / all);
}

/** Bytes by traffic class. The streams of a class may use both sockets. */
function streamBytes(direction: 'Sent' | 'Received', endpoints: readonly NodeEndpoint[]): Metric {
  const samples = CLASSES.map((name): Sample => {
    const value = endpoints.reduce((sum, { counters }) => sum + counters[`${name}Bytes${direction}`], 0);
    return { labels: { class: name }, value };
  });
  const help = `Stream bytes ${direction.toLowerCase()}, excluding QUIC overhead and retransmissions.`;
  return { name: `stream_bytes_${direction.toLowerCase()}_total`, type: 'counter', help, samples };
}

export const CLASSES: readonly TrafficClass[] = ['control', 'data', 'bulk'];
const PER_CLASS_COUNTERS = new Set(CLASSES.flatMap((name) => [`${name}BytesSent`, `${name}BytesReceived`]));
const STARVATION_HELP = 'From 1 to 8: how much the node slows its retries, because it mostly waits for a core.';
