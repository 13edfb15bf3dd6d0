import { describeDeploys } from './deploy-tests.js';

describeDeploys('quic');
