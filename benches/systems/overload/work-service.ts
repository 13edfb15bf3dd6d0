/** The service of the cases that compute. The threads of a pool load this module. */
import { defineService, implement, unary } from '../../../src/rpc/index.js';
import { compute } from './workloads.js';

export const Work = defineService('work', { run: unary<number, null>() });
export const computing = implement(Work, { run: compute });
