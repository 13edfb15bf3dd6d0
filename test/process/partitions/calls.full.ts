import { describeCalls } from './call-tests.js';

describeCalls('quic');
describeCalls('tcp');
