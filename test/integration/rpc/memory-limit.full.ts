import type { endpoint } from '../transport/quic/support.js';
import { tcpEndpoint } from '../transport/tcp/support.js';
import { describeMemoryLimit } from './memory-limit.js';

describeMemoryLimit('TCP', tcpEndpoint as unknown as typeof endpoint);
