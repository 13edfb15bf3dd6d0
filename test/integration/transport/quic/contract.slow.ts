import { contractWith } from './contract.js';

for (const datagramBytesMax of ['auto', 1_350] as const) {
  contractWith(`QUIC transport, datagrams of ${datagramBytesMax} bytes`, { datagramBytesMax }, { datagramBytesMax });
}
