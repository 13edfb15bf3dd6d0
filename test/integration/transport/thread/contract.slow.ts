import { transportContract } from '../../../../src/testing/index.js';
import { threadPair } from './support.js';

transportContract('QUIC transport in a thread', threadPair, { earlyData: true, datagrams: true });
