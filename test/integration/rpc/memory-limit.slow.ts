import { endpoint } from '../transport/quic/support.js';
import { describeMemoryLimit } from './memory-limit.js';

describeMemoryLimit('QUIC', endpoint);
