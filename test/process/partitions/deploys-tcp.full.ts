import { describeDeploys } from './deploy-tests.js';

describeDeploys('tcp');
