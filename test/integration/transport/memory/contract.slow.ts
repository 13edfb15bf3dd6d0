import { MemoryWorld } from '../../rpc/world.js';
import { flowContract } from '../flow-contract.js';

flowContract('memory transport', () => new MemoryWorld({ streamsMax: 1_000 }));
