export type { MakePair, ShortTimeouts, TransportPair } from './contract/harness.js';
export { openRecorded, RecordingConnection, RecordingStream, write } from './contract/recording-handlers.js';
export { transportContract } from './contract/transport-contract.js';
export { KV_MODEL, type KvInput, type KvOperation, type KvOutput } from './kv-model.js';
export {
  checkLinearizable,
  type LinearizabilityOptions,
  type LinearizabilityResult,
  type Operation,
  type SequentialModel,
} from './linearizability.js';
export { checkKvHistory, type KvHistoryResult } from './linearizability-kv.js';
export { SimulatedClock, type SimulatedClockOptions } from './simulation/clock.js';
export { SimulatedDisk, type SimulatedDiskOptions } from './simulation/disk.js';
export { EventTrace } from './simulation/event-trace.js';
export { createMemoryNetwork, testIdentity } from './simulation/memory-network.js';
export {
  fixedLatency,
  type Latency,
  type LinkOptions,
  longTailLatency,
  type MessageHandler,
  SimulatedNetwork,
  type SimulatedNetworkOptions,
  uniformLatency,
} from './simulation/network.js';
export { SimulatedProcess, type SimulatedProcessOptions } from './simulation/process.js';
export { type ProxyDirection, type ProxyPath, UdpProxy, type UdpProxyOptions } from './udp-proxy.js';
