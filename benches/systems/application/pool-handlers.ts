/** The module that the runners of Flotilla's pools load. It uses the same build as their worker. */
import { load } from './flotilla.js';
import { handleOrder } from './order.js';

const { implement, Threads, Processes } = await load(process.env.FLOTILLA_BENCH_ENTRY ?? '');

export const threads = implement(Threads, { echo: handleOrder });
export const processes = implement(Processes, { echo: handleOrder });
