export { formatMetrics, type MeasuredNode } from './format-metrics.js';
export { certificateOf, remoteOf, sameText } from './http-access.js';
export {
  type HttpEndpoint,
  type HttpEndpointOptions,
  type HttpPages,
  type NodeView,
  startHttpEndpoint,
} from './http-endpoint.js';
export { toJson, toPlain } from './json.js';
export { countersOf, durations, type LabelledLatency, type Metric, type Sample, single, sizes } from './metric.js';
export { PROTOCOL_COUNTER_HELP } from './protocol-counter-help.js';
