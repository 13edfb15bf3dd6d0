import { QuicWorld } from '../../rpc/world.js';
import { flowContract } from '../flow-contract.js';
import { contractWith } from './contract.js';

flowContract('QUIC transport', QuicWorld.create);

for (const datagramBytesMax of ['auto', 1_350] as const) {
  contractWith(`QUIC transport, datagrams of ${datagramBytesMax} bytes`, { datagramBytesMax }, { datagramBytesMax });
}
