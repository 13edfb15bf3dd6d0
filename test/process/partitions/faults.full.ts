import { describeFaults } from './fault-tests.js';

describeFaults('quic');
describeFaults('tcp');
