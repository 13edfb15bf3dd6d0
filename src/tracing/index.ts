/** OpenTelemetry tracing of calls: the export `flotilla-rpc/tracing`. */
export { type Tracing, tracing } from './tracing.js';
